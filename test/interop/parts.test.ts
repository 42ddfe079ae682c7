// What the built program loads only when it is needed: sources run by the test runner load packages in another way.
import { execFile } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agent-process.ts';
import { waitUntil } from '../helpers/wait.ts';

/** Nothing listens here. */
const closed = '127.0.0.1:1';
const check = `check { id = "grpc" name = "grpc" grpc = "${closed}" interval = "1s" }`;
const agent = new AgentProcess({
  ports: { http: 21_562, dns: 21_662 },
  args: ['-registrator=false', `-hcl=${check}`],
});

beforeAll(() => agent.start(), 30_000);
afterAll(() => agent.close());

test('gRPC checks say what the network said', async () => {
  const output = await waitUntil('the first look', async () => {
    const checks = (await agent.get('/v1/agent/checks')).json as Readonly<Record<string, { readonly Output: string }>>;
    return checks['grpc']?.Output || undefined;
  });
  expect(output).toMatch(/^rpc error: code = Unavailable /);
});

test('the mesh authority makes certificates', async () => {
  expect((await agent.get('/v1/agent/connect/ca/leaf/web')).text).toContain('BEGIN CERTIFICATE');
});

test('a start does without TLS, compression and YAML', async () => {
  const tellModules = "process.on('exit',()=>console.log('loaded:',process.moduleLoadList.join()))";
  const plain = new AgentProcess({
    ports: { http: 21_564, dns: 21_664 },
    args: ['-registrator=false'],
    env: { NODE_OPTIONS: `--import=data:text/javascript,${tellModules}` },
  });
  try {
    await plain.start();
    // Parts that are not loaded yet are held open, so that an upgrade does not take them away.
    const descriptors = `/proc/${plain.pid}/fd`;
    const open = readdirSync(descriptors).map((name) => {
      try {
        return readlinkSync(join(descriptors, name));
      } catch {
        return '';
      }
    });
    expect(open).toContainEqual(expect.stringMatching(/\/yaml-\w+\.cjs$/));
    await plain.end('SIGTERM');
    expect(plain.log).toMatch(/loaded:.*NativeModule http,/);
    expect(plain.log).not.toMatch(/loaded:.*NativeModule (https|tls|zlib),/);
  } finally {
    await plain.close();
  }
}, 30_000);

/** What a command of the built program prints, and the modules of Node that it has loaded. */
async function command(line: string, nodeFlags: readonly string[] = []): Promise<{ said: string; loaded: string }> {
  const program = join(import.meta.dirname, '../../dist/portolan.js');
  const script = `process.on('exit', () => require('fs').writeSync(2, process.moduleLoadList.join())); require(process.argv[1])`;
  const { stdout, stderr } = await promisify(execFile)(
    process.execPath,
    [...nodeFlags, '-e', script, program, ...line.split(' ')],
    { env: { CONSUL_HTTP_ADDR: '127.0.0.1:21562' } },
  );
  return { said: stdout, loaded: stderr };
}

test.each([
  ['version', 'Portolan v'],
  ['health', 'The agent answers'],
  ['members', 'alive'],
  ['info', 'agent:'],
  ['catalog services', 'consul'],
  ['kv get -keys', ''],
])('%s does without the table of commands, sockets and streams', async (line, text) => {
  const { said, loaded } = await command(line);
  expect(said).toContain(text);
  // The table is so large that its compiled code is checked by a digest.
  expect(loaded).not.toMatch(/NativeModule (net|stream|crypto)\b/);
});

test('where Node would warn of a bare socket, an ordinary one asks', async () => {
  const { said, loaded } = await command('health', ['--pending-deprecation']);
  expect(said).toBe('The agent answers\n');
  expect(loaded).toMatch(/NativeModule net\b/);
  expect(loaded).not.toContain('Warning');
});

test('a command that shares its first word with a quick one is found', async () => {
  expect((await command('catalog datacenters')).said).toBe('dc1\n');
});
