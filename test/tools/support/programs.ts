/** Locates the programs that install.sh downloads, in the versions that the compatibility page lists. */
import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe } from 'vitest';
import { namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { testMs } from './cluster.ts';
import { documentedVersion } from './compatibility-page.ts';

const cache = resolve(import.meta.dirname, '../../../.cache');
const ownPrefix = join(cache, 'tools/programs');
const interopPrefix = join(cache, 'clients/others');

/** The directory that holds the Consul provider, so that Terraform downloads nothing. */
export const terraformPlugins = join(ownPrefix, 'plugins');

/** The conda package and the installation prefix of each program, by its name on the compatibility page. */
const programs = {
  Nomad: { name: 'nomad', prefix: ownPrefix },
  Prometheus: { name: 'prometheus', prefix: ownPrefix },
  Terraform: { name: 'terraform', prefix: ownPrefix },
  'Terraform provider for Consul': { name: 'terraform-provider-consul', prefix: ownPrefix },
  Traefik: { name: 'traefik', prefix: interopPrefix },
  Vault: { name: 'vault', prefix: interopPrefix },
} as const;
type ProgramName = keyof typeof programs;

export function programPath(program: ProgramName): string {
  const { name, prefix } = programs[program];
  return join(prefix, 'bin', name);
}

function isInstalled(program: ProgramName): boolean {
  const { name, prefix } = programs[program];
  const records = join(prefix, 'conda-meta');
  const start = `${name}-${documentedVersion(program)}-`;
  return existsSync(records) && readdirSync(records).some((file) => file.startsWith(start));
}

/**
 * Defines a suite that runs these programs. If a requirement is missing, the suite is skipped with a message, or fails
 * in CI.
 * @param otherSkipReason checks a further requirement.
 */
export function describeTool(
  required: readonly [ProgramName, ...ProgramName[]],
  body: () => void,
  otherSkipReason: () => string | undefined = () => undefined,
): void {
  const missing = required.filter((program) => !isInstalled(program));
  const names = missing.map((program) => `${program} ${documentedVersion(program)}`).join(' and ');
  const reason =
    missing.length > 0
      ? `run test/tools/support/install.sh to download ${names}`
      : (namespacesSkipReason() ?? otherSkipReason());
  if (reason !== undefined && process.env['CI'] === 'true') throw new Error(`tools tests cannot run: ${reason}`);
  if (reason !== undefined) console.log(`tools tests skipped: ${reason}`);
  describe.skipIf(reason !== undefined)(required[0], { timeout: testMs }, body);
}
