/** Calls the system's resolver in a child process, which needs no thread of the agent and can be killed. */
import { execFile, type ExecFileException } from 'node:child_process';
import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import { promisify } from 'node:util';
import { unmappedAddress } from '../../base/lib/index.ts';
import type { ProcessLookupResult } from './lookup-scheduler.ts';

/** The exit code of `getent` both for an unknown name and for a resolver that does not respond. */
const notFoundExitCode = 2;

export async function lookupWithGetent(name: string, timeoutMs: number): Promise<ProcessLookupResult> {
  const asciiName = /^[ -~]*$/.test(name) ? name : domainToASCII(name);
  // A name can come from a label, so it must not be read as an option.
  if (!/^\w[\w.-]*$/.test(asciiName)) return 'unavailable';
  try {
    const { stdout } = await promisify(execFile)('getent', ['ahosts', asciiName], { timeout: timeoutMs });
    const addresses = new Set(stdout.match(/^\S+/gm)?.map((address) => unmappedAddress(address)));
    const found = [...addresses].map((address) => ({ address, family: isIP(address) }));
    return found.length > 0 && found.every(({ family }) => family !== 0) ? found : 'unavailable';
  } catch (error) {
    const { code, killed } = error as ExecFileException;
    if (code === notFoundExitCode) return [];
    return killed === true ? 'timed out' : 'unavailable';
  }
}
