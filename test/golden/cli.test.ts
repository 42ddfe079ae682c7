// Replays the commands recorded from Consul that need no agent. cli-agent.test.ts replays the others. Only IDs, times,
// indexes, their hashes and the program name may differ.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runAgent } from '../../src/agent/index.ts';
import { freePort } from '../helpers/free-ports.mjs';
import { run, testDependencies } from '../helpers/components/cli.ts';
import { type Capture, readCapture, type Recorded, withoutAgent } from '../helpers/golden/cli-capture.ts';

let dir: string;
let closedAddress: string;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-cli-'));
  mkdirSync(join(dir, 'dir'));
  writeFileSync(join(dir, 'dir/a.json'), '{"log_level": "info"}');
  writeFileSync(join(dir, 'dir/b.hcl'), 'server = false\ndata_dir = "/tmp/x"\n');
  writeFileSync(join(dir, 'dir/c.txt'), 'not read');
  writeFileSync(join(dir, 'c.json'), '{"frob": 1}');
  writeFileSync(join(dir, 'bad.json'), '{"data_dir": "/tmp/x", "frob": 1}');
  closedAddress = `127.0.0.1:${await freePort()}`;
});
afterAll(() => rmSync(dir, { recursive: true }));

/** File names in the captures, which are mapped into the test's temporary folder. */
const files = new Set(['dir', 'bad.json', 'nope', 'nope.json', 'web.json']);

async function replay(capture: Capture): Promise<void> {
  const inDir = (word: string): string =>
    files.has(word) && capture.argv[0] !== 'kv' ? join(dir, word) : word.replace('-config-file=', `$&${dir}/`);
  const argv = capture.argv.map(inDir);
  const outcome = await run(argv, {
    stdin: capture.stdin,
    env: { CONSUL_HTTP_ADDR: closedAddress, ...capture.env },
    dependencies: { ...testDependencies, runAgent },
  });
  const normalize = (text: string): string =>
    text.replaceAll(`${dir}/`, '').replaceAll(closedAddress, '127.0.0.1:8500');
  expectStream(normalize(outcome.stdout), capture.stdout);
  expectStream(normalize(outcome.stderr), capture.stderr);
  expect(outcome.exit).toBe(capture.exit);
}

function expectStream(text: string, { text: recorded, usageOmitted }: Recorded): void {
  const expected = recorded.replace('Usage: consul ', 'Usage: portolan ');
  if (!usageOmitted) {
    expect(text).toBe(expected);
    return;
  }
  expect(text.slice(0, expected.length)).toBe(expected);
  expect(text.length).toBeGreaterThan(expected.length);
}

describe('recorded Consul commands without an agent', () => {
  test.each(withoutAgent)('the output of %s matches the recording', (name) => replay(readCapture(name)));
});

describe('recorded Consul commands whose output differs in the program name and version', () => {
  test.each(['version', 'version-v', 'version-flag'])('the output of %s matches the recording', async (name) => {
    const { argv, stdout, exit } = readCapture(name);
    const outcome = await run(argv);
    expect(outcome.exit).toBe(exit);
    const lines = outcome.stdout.split('\n');
    expect(lines[0]).toMatch(/^Portolan v\d+\.\d+\.\d+$/);
    expect(lines).toContain('Consul-compatible 1.8.7');
    expect(lines).toContain(stdout.text.split('\n')[1]);
  });

  test.each(['version-json', 'double-dash-flag'])('the output of %s matches the recording', async (name) => {
    const { argv, stdout, exit } = readCapture(name);
    const outcome = await run(argv);
    expect(outcome.exit).toBe(exit);
    expect(JSON.parse(outcome.stdout)).toEqual({
      ...(JSON.parse(stdout.text) as object),
      Version: '0.1.0',
      ConsulCompatible: '1.8.7',
    });
    expect(outcome.stdout.split('\n')[1]).toMatch(/^ {3}"Version"/);
  });

  test('keygen: the command prints a new key in the recorded format', async () => {
    const { argv, stdout } = readCapture('keygen');
    const outcome = await run(argv);
    expect(outcome.stdout).toHaveLength(stdout.text.length);
    expect(Buffer.from(outcome.stdout, 'base64')).toHaveLength(32);
    expect(outcome.stdout).not.toBe((await run(argv)).stdout);
  });
});
