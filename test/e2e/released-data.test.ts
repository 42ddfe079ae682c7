// Lets each release write a data directory and a snapshot, and compares what it served with what this version serves from them.
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createTokenWithRules, manage, managementToken, primaryAcl, waitForAcls } from '../helpers/agents/acl.ts';
import { restoreSnapshot, saveSnapshot } from '../helpers/agents/bulk-keys.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { earlierCheckout, previousVersion, type ReleasedVersion, releasedVersions } from '../helpers/releases.ts';

/** The time to install the packages of a release and to build it on a busy machine, in ms. */
const buildTimeoutMs = 600_000;
const config = { acl: { ...primaryAcl, tokens: { ...primaryAcl.tokens, default: managementToken } } };
const replicatedPaths = [
  'kv/?recurse',
  'health/service/db',
  'session/list',
  'query',
  'acl/tokens',
  'acl/policies',
  'acl/roles',
];
const localPaths = ['agent/services', 'agent/checks'];

const targetOf = ({ ports }: TestAgent) => ({ host: '127.0.0.1', port: ports.http });

async function read(agent: TestAgent, paths: readonly string[]): Promise<object> {
  return Object.fromEntries(
    await Promise.all(paths.map(async (path) => [path, await manage(agent, 'GET', `/v1/${path}`)])),
  );
}

async function writeRecords(agent: TestAgent, name: string): Promise<void> {
  const put = (path: string, body?: unknown) => manage<{ ID: string }>(agent, 'PUT', `/v1/${path}`, body);
  await put('catalog/register', {
    Node: name,
    Address: '192.0.2.1',
    Service: { Service: 'db', Port: 5432, Tags: [name], Meta: { city: 'Köln' } },
    Check: { Name: 'ready', ServiceID: 'db', Status: 'warning', Output: 'slow' },
  });
  const session = await put('session/create', { Node: name, Checks: [], NodeChecks: [] });
  await put(`kv/${name}/lock?acquire=${session.ID}`, 'held');
  await put(`kv/${name}/binary?flags=42`, Buffer.from([0, 255, 13, 10]));
  await put('acl/role', { Name: name, ServiceIdentities: [{ ServiceName: 'db' }] });
  await createTokenWithRules(agent, `key_prefix "${name}/" { policy = "read" }`);
  await manage(agent, 'POST', '/v1/query', { Name: name, Service: { Service: 'db' } });
  await put('agent/service/register', { Name: name, Port: 80, Check: { TTL: '1h' } });
  await put(`agent/service/maintenance/${name}?enable=true&reason=upgrade`);
}

// A later version may add fields, so the responses are compared with toMatchObject.
function describeRelease(version: ReleasedVersion): void {
  let agent: TestAgent;
  let inSnapshot: object, inDirectory: object;
  const snapshotFile = (): string => join(agent.directory, 'backup.snap');

  beforeAll(async () => {
    const checkout = await earlierCheckout(version);
    agent = await TestAgent.create({ config });
    agent.program = join(checkout, 'dist/portolan.js');
    await agent.start();
    await waitForAcls(agent);
    await writeRecords(agent, 'first');
    await saveSnapshot(targetOf(agent), snapshotFile());
    inSnapshot = await read(agent, replicatedPaths);
    // These records are only in the log that follows the snapshot.
    await writeRecords(agent, 'second');
    inDirectory = await read(agent, [...replicatedPaths, ...localPaths]);
    await agent.stop('SIGKILL');
  }, buildTimeoutMs);

  afterAll(() => agent?.close());

  test('its data directory opens whole, and accepts writes', async () => {
    agent.program = bundle;
    await agent.start();
    await waitForAcls(agent);
    expect(await read(agent, [...replicatedPaths, ...localPaths])).toMatchObject(inDirectory);
    await writeRecords(agent, 'third');
    expect(await manage(agent, 'GET', '/v1/kv/?keys&separator=/')).toEqual(['first/', 'second/', 'third/']);
  });

  test('its snapshot restores whole', async () => {
    const restored = await TestAgent.start({ config });
    onTestFinished(() => restored.close());
    await waitForAcls(restored);
    expect(await restoreSnapshot(targetOf(restored), snapshotFile())).toEqual({ status: 200, text: '' });
    expect(await read(restored, replicatedPaths)).toMatchObject(inSnapshot);
  });
}

describe.each([previousVersion])('release %s', describeRelease);
describe.each(releasedVersions.slice(0, -1))('release %s', { tags: 'release' }, describeRelease);
