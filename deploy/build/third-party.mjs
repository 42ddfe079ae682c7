// Describes the third-party packages inside the bundle: a CycloneDX SBOM for scanners, and their licence notices.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const licenceFile = /^(licen[cs]e|copying|notice)/i;

/** Lists the packages that contribute at least one byte to the outputs of these esbuild metafiles. */
export function bundledPackages(root, metafiles) {
  const folders = new Set(
    metafiles
      .flatMap(({ outputs }) => Object.values(outputs))
      .flatMap(({ inputs }) => Object.entries(inputs))
      .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
      .flatMap(([path]) => /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []),
  );
  return [...folders]
    .sort((a, b) => (a < b ? -1 : 1))
    .map((folder) => ({ folder, manifest: JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8')) }));
}

export function sbomOf({ name, version }, packages) {
  const components = packages.map(({ folder, manifest }) => {
    const purl = `pkg:npm/${manifest.name.replace('@', '%40')}@${manifest.version}`;
    return {
      type: 'library',
      'bom-ref': `${purl}#${folder}`,
      name: manifest.name,
      version: manifest.version,
      purl,
      ...(typeof manifest.license === 'string' ? { licenses: [{ expression: manifest.license }] } : {}),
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

/**
 * Returns the licence texts of the packages as one document. Most of the licences require that their text and copyright
 * notice accompany every copy of the code.
 */
export function noticesOf(root, packages) {
  const sections = packages.map(({ folder, manifest }) => {
    const texts = readdirSync(join(root, folder), { withFileTypes: true })
      .filter((entry) => entry.isFile() && licenceFile.test(entry.name))
      .map(({ name }) => readFileSync(join(root, folder, name), 'utf8').trim());
    const author = manifest.author?.name ?? manifest.author ?? 'not stated';
    const body = texts.length > 0 ? texts.join('\n\n') : `The package has no licence file. Author: ${author}.`;
    return `${manifest.name} ${manifest.version} (${manifest.license ?? 'see below'})\n\n${body}\n`;
  });
  return ['Portolan includes the following third-party packages.\n', ...sections].join(`\n${'-'.repeat(80)}\n\n`);
}
