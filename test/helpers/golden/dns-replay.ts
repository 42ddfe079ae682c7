// Runs the DNS replay script, which starts its own agents, and reports the result of each case.
import { spawn } from 'node:child_process';
import { join, resolve } from 'node:path';

export const dnsFixtures = resolve(import.meta.dirname, '../../fixtures/golden/dns');
const runner = join(import.meta.dirname, '../../golden/replay/replay-dns.mjs');

export class DnsReplay {
  /** Maps `recording/case` to the mismatch, or to "" if the response matched. */
  readonly #cases = new Map<string, string>();
  /** The recordings that could not be replayed, with the reason. */
  readonly #broken = new Map<string, string>();

  /** @param output The output of the replay script with `-v`. */
  constructor(output: string) {
    for (const [, file, why] of output.matchAll(/^BROKEN (.*)\.json: (.*)$/gm)) this.#broken.set(file!, why!);
    for (const [, id] of output.matchAll(/^ok {3}(\S+\/\S+)$/gm)) this.#cases.set(id!, '');
    // A failed case is printed twice. The second entry has the details and overwrites the first one in the map.
    for (const [block, id] of output.matchAll(/^FAIL (\S+\/\S+)\n(?: {2}.*\n)*/gm)) this.#cases.set(id!, block);
  }

  /** @returns why the case failed, or "" if it passed. */
  failure(recording: string, id: string): string {
    return this.#broken.get(recording) ?? this.#cases.get(`${recording}/${id}`) ?? 'not played';
  }
}

/** Runs the replay script with `flags` on the recordings in `directory`. */
export async function replayDns(directory: string, flags: readonly string[]): Promise<DnsReplay> {
  const child = spawn(process.execPath, [runner, '-v', ...flags, directory], { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  child.stdout.setEncoding('utf8');
  child.stdout.on('data', (chunk: string) => (output += chunk));
  await new Promise((done, fail) => child.once('error', fail).once('close', done));
  return new DnsReplay(output);
}
