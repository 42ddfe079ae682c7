import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { decodeClusterSecret, encodeClusterSecret, loadConfig } from '../../../../src/base/config/index.ts';
import { clusterSecretReader, peekSecretKind } from '../../../../src/platform/fs/cluster-secret-file.ts';

const secret = encodeClusterSecret({
  kind: 'host',
  datacenter: 'dc1',
  domain: 'consul',
  gossipKey: 'gossip-key',
  ca: 'certificate',
  join: [],
  token: { accessor: 'accessor', secret: 'token' },
  nodeName: '',
});

test.each([
  [undefined, [], false],
  [true, [], true],
  [true, ['performance { resident_check_shell = false }'], false],
])('with %s in the secret and the settings %j, resident_check_shell is %s', (residentCheckShell, hcl, expected) => {
  const gossipKey = Buffer.alloc(32).toString('base64');
  const { config } = loadConfig({
    flags: { hcl: ['data_dir = "/data"', ...hcl] },
    files: [],
    secret: { ...decodeClusterSecret(secret, 'secret'), gossipKey, residentCheckShell },
    host: { hostname: 'box', interfaces: [] },
  });
  expect(config.performance.residentCheckShell).toBe(expected);
});

test.each([
  ['-cluster-secret-file', clusterSecretReader(secret, {})],
  ['PORTOLAN_CLUSTER_SECRET_FILE', clusterSecretReader(undefined, { PORTOLAN_CLUSTER_SECRET_FILE: secret })],
])('the error does not contain a secret that is given in %s in place of a path', (_, read) => {
  expect(read).toThrow('Expected the path of a cluster secret file, but got the secret itself.');
  expect(read).not.toThrow(secret.split('.')[1]!);
});

test('the kind of a secret is taken from a variable or a regular file, and a pipe is left unread', () => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-secret-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, pipe] = [join(directory, 'file'), join(directory, 'pipe')];
  writeFileSync(file, secret.replace('-host-', '-server-'));
  execFileSync('mkfifo', [pipe]);
  expect(peekSecretKind(undefined, { PORTOLAN_CLUSTER_SECRET: secret })).toBe('host');
  expect(peekSecretKind(undefined, { PORTOLAN_CLUSTER_SECRET_FILE: file })).toBe('server');
  expect(peekSecretKind(file, { PORTOLAN_CLUSTER_SECRET: secret })).toBe('server');
  for (const path of [undefined, '', pipe, join(directory, 'missing')])
    expect(peekSecretKind(path, {})).toBeUndefined();
});
