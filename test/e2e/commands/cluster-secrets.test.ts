// Tests the `cluster` commands and the agent's handling of secrets without a running cluster.
import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { decodeClusterSecret } from '../../../src/base/config/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { freePorts } from '../../helpers/free-ports.mjs';

const directory = mkdtempSync(join(tmpdir(), 'portolan-secrets-'));
const read = (path: string): string => readFileSync(join(directory, path), 'utf8');
const contents = (): string[] => readdirSync(join(directory, 'secrets')).map((name) => read(`secrets/${name}`));
let closedPort: number;

function portolan(args: string, env: NodeJS.ProcessEnv = {}) {
  return spawnSync(process.execPath, [bundle, ...args.split(' ')], {
    cwd: directory,
    encoding: 'utf8',
    timeout: 60_000,
    env: { DOCKER_HOST: 'unix:///nonexistent', PORTOLAN_HTTP_ADDR: `127.0.0.1:${closedPort}`, ...env },
  });
}

beforeAll(async () => {
  closedPort = (await freePorts(1))[0]!;
  const { status, stderr } = portolan('cluster init secrets');
  if (status !== 0) throw new Error(stderr);
}, 60_000);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

test('each secret is one line that fits into 4 kB', () => {
  expect(read('secrets/server.secret')).toMatch(/^[\w.-]{1,4095}\n$/);
  expect(read('secrets/host.secret')).toMatch(/^[\w.-]{1,4095}\n$/);
});

test.each(['server', 'host'])('the %s secret of a new cluster turns the resident check shell on', (kind) => {
  expect(decodeClusterSecret(read(`secrets/${kind}.secret`), kind).residentCheckShell).toBe(true);
});

test('a second init changes nothing', () => {
  const before = contents();
  expect(portolan('cluster init secrets')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('already exists'),
  });
  expect(contents()).toEqual(before);
});

test('init fails if one of its files is a symbolic link, and leaves no other files behind', () => {
  mkdirSync(join(directory, 'linked'));
  symlinkSync(join(directory, 'target'), join(directory, 'linked/server.secret'));
  expect(portolan('cluster init linked').status).toBe(1);
  expect(readdirSync(join(directory, 'linked'))).toEqual(['server.secret']);
  expect(existsSync(join(directory, 'target'))).toBe(false);
});

test.each([
  ['cluster init -servers=0 new', '-servers must be from 1 to 9'],
  ['cluster init -datacenter=a/b new', '-datacenter cannot be "a/b"'],
  ['cluster invite secrets ../new', 'The name cannot be "../new"'],
  ['cluster invite -service=a"b secrets new', '-service cannot be'],
  ['cluster invite -service= secrets new', '-service cannot be ""'],
  ['cluster invite -service=consul secrets new', '-service cannot be "consul"'],
  ['cluster invite secrets host', 'host.secret already exists'],
  ['cluster invite secrets new', 'connection refused'],
  ['cluster revoke secrets server', 'a host secret is required'],
])('%s fails and creates no file', (args, message) => {
  expect(portolan(args)).toMatchObject({ status: 1, stderr: expect.stringContaining(message) });
  expect([existsSync(join(directory, 'new')), existsSync(join(directory, 'secrets/new.secret'))]).toEqual([
    false,
    false,
  ]);
});

test('a renewal works while the cluster is down', () => {
  expect(portolan('cluster renew secrets')).toMatchObject({ status: 0, stderr: expect.stringContaining('gossip key') });
  expect(read('secrets/server-2.secret')).not.toBe(read('secrets/server.secret'));
});

test('a renewal asks again if the query for the gossip key has missed a member', async () => {
  const pool = { WAN: false, Datacenter: 'dc1', Keys: { [Buffer.alloc(32, 1).toString('base64')]: 6 } };
  let queries = 0;
  const agent = createServer((_, response) => {
    if (++queries === 1) response.writeHead(500).end('5/6 nodes reported success');
    else response.end(JSON.stringify([pool]));
  });
  onTestFinished(() => void agent.close());
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  expect(portolan('cluster init rotated').status).toBe(0);
  const env = { PORTOLAN_HTTP_ADDR: `127.0.0.1:${(agent.address() as AddressInfo).port}` };
  const renew = [bundle, 'cluster', 'renew', 'rotated'];
  const { stderr } = await promisify(execFile)(process.execPath, renew, { cwd: directory, env });
  expect([queries, stderr]).toEqual([2, expect.not.stringContaining('gossip key')]);
});

test.each([
  ['-cluster-secret-file=secrets/host.secret -server', 'A server needs server.secret'],
  ['-cluster-secret-file=secrets/server.secret -server=false', 'A client agent needs host.secret'],
  ['-cluster-secret-file=secrets/server.secret -datacenter=dc2', 'the cluster secret is for "dc1"'],
  ['-cluster-secret-file=secrets/server.secret -dev', '-dev cannot be used'],
  ['-cluster-secret-file=secrets/admin.token', 'does not contain a cluster secret'],
  ['-cluster-secret-file=/dev/zero', '/dev/zero'],
  ['-cluster-secret-file=missing', 'Cannot read the cluster secret missing'],
  ['-cluster-secret-file=', '-cluster-secret-file is empty'],
])('the agent does not start with %s', (flags, message) => {
  expect(portolan(`agent -data-dir=data ${flags}`)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(message),
  });
});

test('an empty or truncated PORTOLAN_CLUSTER_SECRET stops the agent, and the error does not contain the secret', () => {
  const start = (PORTOLAN_CLUSTER_SECRET: string) => portolan('agent -data-dir=data', { PORTOLAN_CLUSTER_SECRET });
  expect(start('').stderr).toContain('PORTOLAN_CLUSTER_SECRET is empty');
  expect(start(read('secrets/host.secret').slice(0, -20)).stderr).toBe(
    '==> PORTOLAN_CLUSTER_SECRET is incomplete or damaged. Copy the whole secret again.\n',
  );
});

test('a secret is accepted after an editor has wrapped it and added a byte-order mark', () => {
  const wrapped = read('secrets/server.secret').replaceAll(/.{76}/g, '$&\r\n');
  writeFileSync(join(directory, 'edited.secret'), `\uFEFF${wrapped}`);
  expect(portolan('cluster export edited.secret exported').status).toBe(0);
  expect(read('exported/ca.pem')).toBe(read('secrets/ca.pem'));
  expect(portolan('validate exported').stdout).toBe('Configuration is valid!\n');
});

test('a secret in UTF-16 is refused with the name of its file', () => {
  writeFileSync(join(directory, 'wide.secret'), read('secrets/server.secret'), 'utf16le');
  expect(portolan('cluster export wide.secret wide').stderr).toContain('wide.secret: the text is not UTF-8');
});

test('validate includes the cluster secret, as the agent does', () => {
  writeFileSync(join(directory, 'expect.hcl'), 'data_dir = "data"\nbootstrap_expect = 3\n');
  expect(portolan('validate expect.hcl').stderr).toContain("requires 'server = true'");
  expect(portolan('validate -cluster-secret-file=secrets/server.secret expect.hcl').status).toBe(0);
  expect(portolan('validate expect.hcl', { PORTOLAN_CLUSTER_SECRET: read('secrets/server.secret') }).status).toBe(0);
  expect(portolan('validate expect.hcl', { PORTOLAN_CLUSTER_SECRET_FILE: 'missing' })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('Cannot read the cluster secret'),
  });
});
