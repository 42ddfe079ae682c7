// Tests that the built bundle loads some of its files (chunks) and some Node.js modules only on first use. Unit tests
// cannot verify this, because they run the unbundled sources.
import { execFile } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { freePort } from '../helpers/free-ports.mjs';
import { waitUntil } from '../helpers/wait.ts';

/** An address on which nothing listens. */
const closed = '127.0.0.1:1';
const check = `check { id = "grpc" name = "grpc" grpc = "${closed}" interval = "1s" }`;
const ports = { http: await freePort(), dns: await freePort() };
const agent = new AgentProcess({ ports, args: ['-registrator=false', `-hcl=${check}`] });

beforeAll(() => agent.start());
afterAll(() => agent.close());

test('the first gRPC check loads the gRPC library', async () => {
  const output = await waitUntil('the first result', async () => {
    const checks = (await agent.get('/v1/agent/checks')).json as Readonly<Record<string, { readonly Output: string }>>;
    return checks['grpc']?.Output || undefined;
  });
  expect(output).toMatch(/^rpc error: code = Unavailable /);
});

test('the first leaf certificate loads the X.509 library', async () => {
  expect((await agent.get('/v1/agent/connect/ca/leaf/web')).text).toContain('BEGIN CERTIFICATE');
});

test('the agent starts without loading TLS, compression, YAML or regular expressions', async () => {
  const printModules = "process.on('exit',()=>console.log('loaded:',process.moduleLoadList.join()))";
  const plain = new AgentProcess({
    ports: { http: await freePort(), dns: await freePort() },
    args: ['-registrator=false'],
    env: { NODE_OPTIONS: `--import=data:text/javascript,${printModules}` },
  });
  try {
    await plain.start();
    // The agent has not loaded these chunks yet. It must hold their files open, so that it can still load them
    // after an upgrade has deleted the files.
    if (process.platform === 'linux')
      for (const chunk of [/\/yaml-\w+\.cjs$/, /\/re2js-\w+\.cjs$/])
        expect(openFiles(plain)).toContainEqual(expect.stringMatching(chunk));
    await plain.end('SIGTERM');
    await waitUntil('the list of modules', () => /loaded:.*\n/.test(plain.log));
    expect(plain.log).toMatch(/loaded:.*NativeModule http,/);
    expect(plain.log).not.toMatch(/loaded:.*NativeModule (https|tls|zlib),/);
  } finally {
    await plain.close();
  }
});

/** Returns the output of a command and the Node.js modules that it loaded. */
async function command(line: string): Promise<{ output: string; loaded: string }> {
  const program = join(import.meta.dirname, '../../dist/portolan.js');
  const script = `process.on('exit', () => require('fs').writeSync(2, process.moduleLoadList.join())); require(process.argv[1])`;
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['-e', script, program, ...line.split(' ')], {
    env: { CONSUL_HTTP_ADDR: `127.0.0.1:${ports.http}` },
  });
  return { output: stdout, loaded: stderr };
}

test.each([
  ['version', 'Portolan v'],
  ['health', 'The agent is running'],
  ['members', 'alive'],
  ['info', 'agent:'],
  ['catalog services', 'consul'],
  ['kv get -keys', ''],
])('the command "%s" does not load the table of all commands', async (line, text) => {
  const { output, loaded } = await command(line);
  expect(output).toContain(text);
  // Loading the command table also loads node:crypto, which verifies the table's V8 code cache. If node:crypto is
  // absent, the table was therefore not loaded.
  expect(loaded).not.toMatch(/NativeModule crypto\b/);
});

test('`catalog datacenters` works although another subcommand of `catalog` is in a separate bundle chunk', async () => {
  expect((await command('catalog datacenters')).output).toBe('dc1\n');
});

function openFiles({ pid }: AgentProcess): string[] {
  const descriptors = `/proc/${pid}/fd`;
  return readdirSync(descriptors).map((name) => {
    try {
      return readlinkSync(join(descriptors, name));
    } catch {
      // The descriptor was closed meanwhile.
      return '';
    }
  });
}
