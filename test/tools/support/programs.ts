/** Defines suites that need other programs, in the versions that the compatibility page lists. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'vitest';
import { namespacesSkipReason } from '../../helpers/agents/namespaces.ts';
import { type ProgramName, programs } from '../../helpers/programs/conda-programs.ts';
import { testMs } from './cluster.ts';
import { documentedVersion } from './compatibility-page.ts';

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
