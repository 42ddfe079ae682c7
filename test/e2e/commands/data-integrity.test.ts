// Tests that commands do not report success for data that was lost or changed.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { portolan, shell } from './command-process.ts';

let agent: TestAgent;

beforeAll(async () => {
  // The last test checks that `exec` loses no output when storing the output is slower than printing it. This server is
  // slow enough for that test because it writes its Raft log to disk.
  agent = await TestAgent.start({ config: { disable_remote_exec: false } });
  await waitUntil('the node', async () => (await agent.put('/v1/session/create')).status === 200);
});
afterAll(() => agent.close());

const path = (name: string): string => join(agent.directory, name);

/** A preloaded module that prints each fsync and each rename of a snapshot file to standard error. */
const traceModule = `
const fs = require('node:fs');
const { fsyncSync, renameSync } = fs;
fs.fsyncSync = (descriptor) => {
  fs.writeSync(2, fs.fstatSync(descriptor).isDirectory() ? 'sync directory\\n' : 'sync file\\n');
  fsyncSync(descriptor);
};
fs.renameSync = (from, to) => {
  if (to.endsWith('.snap')) fs.writeSync(2, 'rename\\n');
  renameSync(from, to);
};
`;

test('snapshot save fsyncs the new file, renames it into place, and then fsyncs the directory', async () => {
  writeFileSync(path('trace.cjs'), traceModule);
  const { code, stderr } = await shell(agent, 'NODE_OPTIONS="-r ./trace.cjs" $PORTOLAN snapshot save b.snap').result();
  expect({ code, stderr }).toEqual({ code: 0, stderr: 'sync file\nrename\nsync directory\n' });
});

test('snapshot inspect reports a directory as an error', async () => {
  expect(await portolan(agent, 'snapshot', 'inspect', '.').result()).toEqual({
    code: 1,
    stdout: '',
    stderr: 'Error verifying snapshot: failed to read snapshot file: read .: is a directory\n',
  });
});

test.each([
  ['ulimit -f 8; $PORTOLAN kv export large >export.json', 'file too large'],
  ['$PORTOLAN kv export large >/dev/full', 'no space left on device'],
])('incomplete output is an error: %s', async (script, reason) => {
  await agent.put('/v1/kv/large', 'x'.repeat(100_000));
  const { code, stderr } = await shell(agent, script).result();
  expect({ code, stderr }).toEqual({
    code: 1,
    stderr: `Error: the output is incomplete: write /dev/stdout: ${reason}\n`,
  });
});

test.each([
  ['kv put latin', 4],
  ['kv delete', 3],
  ['event -name=latin', 3],
])('%s refuses an argument that is not UTF-8', async (words, position) => {
  const { code, stderr } = await shell(agent, `$PORTOLAN ${words} "$(printf 'caf\\351')"`).result();
  expect(stderr).toContain(`argument ${position} is not valid UTF-8`);
  expect(code).toBe(1);
  expect((await agent.get('/v1/kv/latin')).status).toBe(404);
});

test('a key and a value that contain the valid character U+FFFD are stored and exported', async () => {
  expect(await portolan(agent, 'kv', 'put', 'valid/\uFFFD', 'a\uFFFD').closed).toBe(0);
  expect((await agent.get('/v1/kv/valid/%EF%BF%BD?raw')).text).toBe('a\uFFFD');
  expect(await portolan(agent, 'kv', 'export', 'valid/').closed).toBe(0);
});

test('kv export fails if a key is not valid UTF-8', async () => {
  expect((await agent.put('/v1/kv/binary/caf%E9', 'value')).status).toBe(200);
  const { code, stderr } = await portolan(agent, 'kv', 'export', 'binary/').result();
  expect(stderr).toContain('is not valid UTF-8, so the export contains a different name');
  expect(code).toBe(1);
});

test('tls cert create fails if -key belongs to another CA or -ca is not a CA certificate', async () => {
  const setup = '$PORTOLAN tls ca create && $PORTOLAN tls ca create -domain=other && $PORTOLAN tls cert create -cli';
  expect(await shell(agent, setup).closed).toBe(0);
  for (const [flags, message] of [
    ['-key=other-agent-ca-key.pem', 'does not belong to the CA in consul-agent-ca.pem'],
    ['-ca=dc1-cli-consul-0.pem -key=dc1-cli-consul-0-key.pem', 'is not a CA certificate'],
  ]) {
    const { code, stderr } = await shell(agent, `$PORTOLAN tls cert create -client ${flags}`).result();
    expect(stderr).toContain(message);
    expect(code).toBe(1);
  }
  expect(readdirSync(agent.directory).filter((name) => name.includes('client'))).toEqual([]);
});

test('debug keeps the archive if -output ends with a slash', async () => {
  const debug = portolan(agent, 'debug', '-output=capture/', '-capture=agent');
  await debug.output(/Capture successful/);
  debug.signal('SIGINT');
  const [, archive] = await debug.output(/Saved debug archive: (.+)\n/);
  expect(existsSync(path(archive!))).toBe(true);
});

test('uninstalling shell completion preserves the rest of .bashrc, including bytes that are not UTF-8', async () => {
  const content = Buffer.from('# caf\xe9\n', 'latin1');
  writeFileSync(path('.bashrc'), content);
  const script =
    'export HOME=$PWD XDG_CONFIG_HOME=$PWD; $PORTOLAN -autocomplete-install && $PORTOLAN -autocomplete-uninstall';
  expect(await shell(agent, script).closed).toBe(0);
  expect(readFileSync(path('.bashrc'))).toEqual(content);
});

test('exec accepts a -prefix with extra slashes and prints non-UTF-8 output unchanged', async () => {
  writeFileSync(path('exec.out'), '');
  const output = (): string => readFileSync(path('exec.out'), 'latin1');
  const command = shell(agent, `exec $PORTOLAN exec -prefix=/jobs//exec -wait=1m "printf 'caf\\351'" >exec.out`);
  await waitUntil('the exit code of the job', () => command.hasExited || output().includes('finished with exit code'));
  command.signal('SIGINT');
  await command.closed;
  expect(output()).toContain(': caf\xe9\n');
});

test('exec returns the complete output of a command that prints quickly', { timeout: 180_000 }, async () => {
  const bytes = 6_000_000;
  const command = `head -c ${bytes} /dev/zero | tr '\\0' '#'`;
  const { code, stdout } = await portolan(agent, 'exec', '-wait=8s', command).result();
  expect(stdout.slice(-100)).toContain('finished with exit code 0\n1 / 1 node(s) completed');
  expect(stdout.length - stdout.replaceAll('#', '').length).toBe(bytes);
  expect(code).toBe(0);
});

test('a snapshot is saved, inspected and restored through pipes, without a file', async () => {
  await agent.put('/v1/kv/piped', 'before');
  const saved = await shell(
    agent,
    'mkdir piped && cd piped && $PORTOLAN snapshot save - | cat >../piped.snap',
  ).result();
  expect(saved).toMatchObject({ code: 0, stderr: expect.stringContaining('Saved and verified snapshot') });
  expect(readdirSync(path('piped'))).toEqual([]);
  expect((await shell(agent, '$PORTOLAN snapshot inspect - <piped.snap').result()).stdout).toContain('Index');
  await agent.put('/v1/kv/piped', 'after');
  const truncated = await shell(agent, 'head -c -30 piped.snap | $PORTOLAN snapshot restore -').result();
  expect([truncated.code, (await agent.get('/v1/kv/piped?raw')).text]).toEqual([1, 'after']);
  const restored = await shell(agent, 'cat piped.snap | $PORTOLAN snapshot restore -').result();
  expect(restored).toEqual({ code: 0, stdout: 'Restored snapshot\n', stderr: '' });
  expect((await agent.get('/v1/kv/piped?raw')).text).toBe('before');
});
