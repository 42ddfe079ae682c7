// The list of packages inside the bundle, as CycloneDX: what scanners of known holes read (SBOM).
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** @param metafiles of esbuild, which tell of each file how much of it is in */
export function contentsOf(root, { name, version }, metafiles) {
  const folders = new Set(
    metafiles
      .flatMap(({ outputs }) => Object.values(outputs))
      .flatMap(({ inputs }) => Object.entries(inputs))
      .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
      .flatMap(([path]) => /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []),
  );
  const components = [...folders]
    .sort((a, b) => (a < b ? -1 : 1))
    .map((folder) => {
      const found = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'));
      const purl = `pkg:npm/${found.name.replace('@', '%40')}@${found.version}`;
      return {
        type: 'library',
        'bom-ref': `${purl}#${folder}`,
        name: found.name,
        version: found.version,
        purl,
        ...(typeof found.license === 'string' ? { licenses: [{ expression: found.license }] } : {}),
      };
    });
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: { type: 'application', name, version, purl: `pkg:npm/${name}@${version}` } },
    components,
  };
}
