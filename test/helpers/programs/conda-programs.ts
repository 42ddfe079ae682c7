/** Locates the programs that test/tools/support/install.sh and test/interop/support/install.sh get from conda-forge. */
import { join, resolve } from 'node:path';

const cache = resolve(import.meta.dirname, '../../../.cache');
const ownPrefix = join(cache, 'tools/programs');
const interopPrefix = join(cache, 'clients/others');

/** The directory that holds the Consul provider, so that Terraform downloads nothing. */
export const terraformPlugins = join(ownPrefix, 'plugins');

/** The conda package and the installation prefix of each program, by its name on the compatibility page. */
export const programs = {
  Nomad: { name: 'nomad', prefix: ownPrefix },
  Prometheus: { name: 'prometheus', prefix: ownPrefix },
  Terraform: { name: 'terraform', prefix: ownPrefix },
  'Terraform provider for Consul': { name: 'terraform-provider-consul', prefix: ownPrefix },
  Traefik: { name: 'traefik', prefix: interopPrefix },
  Vault: { name: 'vault', prefix: interopPrefix },
} as const;
export type ProgramName = keyof typeof programs;

export function programPath(program: ProgramName): string {
  const { name, prefix } = programs[program];
  return join(prefix, 'bin', name);
}
