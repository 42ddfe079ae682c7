// Tests the viewer and deployment tokens of `cluster init` and `cluster tokens`, and the hint that names them.
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { decodeClusterSecret, encodeClusterSecret } from '../../../src/base/config/index.ts';
import type { ACLToken } from '../../../src/base/model/index.ts';
import { ContainerHost } from '../../helpers/agents/container-host.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { portolan, shell } from '../commands/command-process.ts';
import { type ClusterSecrets, createSecureServer, initCluster } from '../support/secure-server.ts';

const directory = mkdtempSync(join(tmpdir(), 'portolan-tokens-'));
const config = { performance: { raft_multiplier: 1 } };
const read = (path: string): string => readFileSync(join(directory, path), 'utf8').trim();
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const waitForTokens = (agent: TestAgent, { adminToken }: ClusterSecrets): Promise<unknown> =>
  waitUntil('the tokens', async () => (await agent.get('/v1/acl/tokens', adminToken)).status === 200);

describe('a new cluster', () => {
  let host: ContainerHost;
  let secrets: ClusterSecrets;
  const runAs = (kind: string, command: string) =>
    shell(host.agent, `CONSUL_HTTP_TOKEN=${kind && read(`secrets/${kind}.token`)} $PORTOLAN ${command}`).result();

  beforeAll(async () => {
    secrets = await initCluster(directory, 1);
    host = await ContainerHost.start({ mode: 'client', config, args: [`-cluster-secret-file=${secrets.file}`] });
    await waitForTokens(host.agent, secrets);
    await host.register('host:shop:80', { name: 'shop', image: 'shop', ports: { 80: 8080 } });
    await host.agent.put('/v1/kv/password', 'hunter2', secrets.adminToken);
  }, 120_000);
  afterAll(() => host?.close());

  test('the token files are private, and a host secret contains neither token', () => {
    const hostSecret = JSON.stringify(decodeClusterSecret(read('secrets/host.secret'), 'host.secret'));
    for (const file of ['secrets/viewer.token', 'secrets/deploy.token']) {
      expect(statSync(join(directory, file)).mode & 0o777).toBe(0o600);
      expect(hostSecret).not.toContain(read(file));
      expect(host.agent.log).not.toContain(read(file));
    }
  });

  test.each([
    ['wait -container=shop', 'Passing'],
    ['ps', 'shop'],
    ['members', 'alive'],
    ['doctor -metadata=never -verbose', 'Local agent'],
    ['operator raft list-peers', 'leader'],
  ])('the viewer can run %s', async (command, text) => {
    expect(await runAs('viewer', command)).toMatchObject({ code: 0, stdout: expect.stringContaining(text) });
  });

  test('the deployment token can drain a container, undo that and wait for it', async () => {
    expect(await runAs('deploy', 'drain -wait=0s shop')).toMatchObject({ code: 0 });
    expect((await host.agent.get('/v1/health/service/shop?passing')).json).toEqual([]);
    expect(await runAs('deploy', 'drain -undo shop')).toMatchObject({ code: 0 });
    expect(await runAs('deploy', 'wait -container=shop')).toMatchObject({ code: 0 });
  });

  test('the deployment token can lock a project, and take a lock that is not renewed', async () => {
    const lock = async (options: string, kind = 'deploy'): Promise<string> =>
      (await runAs(kind, `deployment-lock ${options} shop`)).stdout.trim();
    const results = await Promise.all([lock('-id=1 -holder=1'), lock('-id=2 -holder=2')]);
    const [owner, other] = results[0] === 'locked' ? [1, 2] : [2, 1];
    const [, first] = results[other - 1]!.split(' ');
    expect(results.toSorted()).toEqual([`busy ${first} ${owner}`, 'locked']);

    expect(await lock(`-id=${owner} -renew`)).toBe('locked');
    const [state, renewed] = (await lock(`-id=${other} -expired=${first}`)).split(' ');
    expect([state, await lock(`-id=${other} -expired=${renewed}`)]).toEqual(['busy', 'locked']);
    const entries = async (): Promise<unknown> =>
      (await host.agent.get('/v1/config/service-defaults', secrets.adminToken)).json;
    await lock(`-id=${owner} -release`);
    expect(await entries()).toHaveLength(1);
    await lock(`-id=${other} -release`);
    // A renewal that arrives late must not leave a lock behind.
    expect([await lock(`-id=${other} -renew`), await entries()]).toEqual([expect.stringMatching(/^busy/), []]);
    expect(await lock('-id=3', 'viewer')).toMatch(/^denied .*Permission denied/);
  });

  test.each(['viewer', 'deploy'])('%s.token reads no secrets and cannot operate the cluster', async (kind) => {
    const token = read(`secrets/${kind}.token`);
    for (const request of [
      'GET kv/password',
      'GET acl/tokens',
      'GET snapshot',
      'GET operator/keyring',
      'GET connect/ca/configuration',
      'GET agent/container-logs/shop',
      'PUT kv/new',
      'PUT agent/reload',
      'PUT agent/force-leave/other',
    ]) {
      const [method, path] = request.split(' ');
      const { text } = await host.agent.request(method!, `/v1/${path}`, undefined, token);
      expect(text, request).toMatch(/^Permission denied|denied by ACLs/);
    }
    const { text } = await host.agent.get('/v1/agent/self', token);
    const { gossipKey, key, tokens } = secrets.server;
    for (const secret of [gossipKey, key.split('\n')[1]!, ...Object.values(tokens).map((each) => each.secret)]) {
      expect(text).not.toContain(secret);
    }
  });

  test.each([
    ['', 'ps', 'viewer'],
    ['', 'info', 'viewer'],
    ['', 'drain shop', 'deploy'],
    ['viewer', 'drain shop', 'deploy'],
    ['viewer', 'maint -enable -service=host:shop:80', 'deploy'],
    ['deploy', 'snapshot save -', 'admin'],
    ['deploy', 'kv get password', 'admin'],
    ['', 'acl bootstrap', 'admin'],
  ])('with the token "%s", %s names %s.token', async (kind, command, needed) => {
    const { code, stderr } = await runAs(kind, command);
    expect(stderr).toContain(`export CONSUL_HTTP_TOKEN="$(cat ${needed}.token)"`);
    expect(code).not.toBe(0);
  });

  test('a denied restore reports the denial, although the agent has not read the archive', async () => {
    writeFileSync(join(host.agent.directory, 'large.snap'), Buffer.alloc(30_000_000));
    const { stderr } = await runAs('viewer', 'snapshot restore - < large.snap');
    expect(stderr).toMatch(/403 \(Permission denied\)\n.* admin\.token/);
  });
});

describe('a cluster whose secrets have no viewer and deployment tokens', () => {
  const folder = join(directory, 'old/secrets');
  let server: TestAgent;
  let secrets: ClusterSecrets;
  const addTokens = () => portolan(server, 'cluster', 'tokens', folder).result();
  const listTokens = async () => (await server.get('/v1/acl/tokens', secrets.adminToken)).json as ACLToken[];

  beforeAll(async () => {
    secrets = await initCluster(join(directory, 'old'), 1);
    const { viewer: _viewer, deploy: _deploy, ...tokens } = secrets.server.tokens;
    writeFileSync(secrets.file, encodeClusterSecret({ ...secrets.server, tokens }));
    for (const file of ['viewer.token', 'deploy.token']) rmSync(join(folder, file), { force: true });
    server = await createSecureServer(secrets, { config });
    await server.start();
    await waitForTokens(server, secrets);
  }, 120_000);
  afterAll(() => server?.close());

  test('cluster tokens adds both, and a second run changes nothing', async () => {
    expect(await addTokens()).toMatchObject({ code: 0, stderr: '' });
    const [viewer, deploy] = [read('old/secrets/viewer.token'), read('old/secrets/deploy.token')];
    expect((await server.get('/v1/agent/problems', viewer)).status).toBe(200);
    expect((await server.put('/v1/agent/service/register', { Name: 'web' }, viewer)).status).toBe(403);
    expect((await server.put('/v1/agent/service/register', { Name: 'web' }, deploy)).status).toBe(200);
    const before = await listTokens();
    expect(await addTokens()).toMatchObject({ code: 0, stdout: expect.stringContaining('Kept') });
    expect(await listTokens()).toEqual(before);
  });

  test('a deleted token is replaced by a new one only after its file is deleted too', async () => {
    const leaked = read('old/secrets/viewer.token');
    const { AccessorID } = (await server.get('/v1/acl/token/self', leaked)).json as ACLToken;
    await server.request('DELETE', `/v1/acl/token/${AccessorID}`, undefined, secrets.adminToken);
    expect(await addTokens()).toMatchObject({ code: 1, stderr: expect.stringContaining('Delete the file') });
    rmSync(join(folder, 'viewer.token'));
    expect(await addTokens()).toMatchObject({ code: 0 });
    expect((await server.get('/v1/agent/problems', read('old/secrets/viewer.token'))).status).toBe(200);
    expect((await server.get('/v1/agent/problems', leaked)).status).toBe(403);
  });
});
