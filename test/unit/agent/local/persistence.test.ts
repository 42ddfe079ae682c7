import { describe, expect, test } from 'vitest';
import { checkRegistration, serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { Persistence } from '../../../../src/agent/local/persistence.ts';
import { resolveNodeId } from '../../../../src/agent/startup/node-id.ts';
import type { CheckDefinition } from '../../../../src/base/model/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

function setUp() {
  const files = new MemoryFiles();
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  return { files, clock, lines, persistence: new Persistence({ files, logger }) };
}

const service = serviceRecord({
  id: 'web-1',
  name: 'web',
  port: 80,
  tags: ['a'],
  meta: { k: 'v' },
  address: '10.0.0.1',
});

describe('persisted registrations', () => {
  test('persisted registrations use the file names and format of Consul', async () => {
    const { files, persistence } = setUp();
    await persistence.saveService({ service, token: 't' });
    // The file name is the MD5 hash of `web-1`.
    expect([...files.files.keys()]).toEqual(['services/a2e3a94e0befb3546bfea8a1cb24ac48']);
    const document = JSON.parse([...files.files.values()][0]!) as Record<string, unknown>;
    expect(Object.keys(document)).toEqual([
      'Token',
      'TokenIsExplicit',
      'Service',
      'Source',
      'LocallyRegisteredAsSidecar',
    ]);
    expect(document).toMatchObject({
      Token: 't',
      Source: 'remote',
      Service: { ID: 'web-1', Service: 'web', Port: 80 },
    });
  });

  test('persisted registrations are restored unchanged', async () => {
    const { persistence } = setUp();
    await persistence.saveService({ service, token: 't' });
    expect(await persistence.services()).toEqual([{ service, token: 't' }]);
    const definition = {
      id: 'c1',
      name: 'c',
      http: 'http://127.0.0.1/',
      header: { Host: ['x'] },
      intervalMs: 1500,
      timeoutMs: 250,
      successBeforePassing: 2,
      tlsSkipVerify: true,
    };
    const { check } = checkRegistration('n1', service, definition);
    await persistence.saveCheck({ check, definition, token: '' });
    expect(await persistence.checks()).toEqual([{ check, definition, token: '' }]);
  });

  test('persisted registrations are restored unchanged with the fields of newer Consul versions', async () => {
    const { persistence } = setUp();
    const here = { ...service, SocketPath: '/run/web.sock', Locality: { Region: 'eu', Zone: 'a' } };
    await persistence.saveService({ service: here, token: '' });
    expect(await persistence.services()).toEqual([{ service: here, token: '' }]);
    const definitions: readonly CheckDefinition[] = [
      { id: 'c1', udp: '127.0.0.1:53', failuresBeforeWarning: 1, failuresBeforeCritical: 2 },
      { id: 'c2', h2ping: '127.0.0.1:443', h2pingUseTls: false },
      { id: 'c3', osService: 'nginx' },
      { id: 'c4', tcp: '127.0.0.1:443', tcpUseTls: true, tlsServerName: 'web.example' },
      { id: 'c5', http: 'http://127.0.0.1/', disableRedirects: true },
    ];
    for (const definition of definitions) {
      await persistence.saveCheck({ ...checkRegistration('n1', service, definition), token: '' });
    }
    const restored = await persistence.checks();
    expect(definitions.map(({ id }) => restored.find(({ check }) => check.CheckID === id)?.definition)).toEqual(
      definitions,
    );
  });

  test('an unreadable file is logged and skipped, and the other registrations are restored', async () => {
    const { files, lines, persistence } = setUp();
    await persistence.saveService({ service, token: '' });
    await files.write('services/broken', '{"Service": ');
    expect(await persistence.services()).toHaveLength(1);
    expect(lines.join('\n')).toContain('file=services/broken');
  });

  test('disk errors during the restore are logged and do not prevent the agent from starting', async () => {
    const { files, lines, persistence } = setUp();
    await persistence.saveService({ service, token: '' });
    await files.write('services/other', '{}');
    const read = files.read.bind(files);
    const broken = Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' });
    files.read = (path) => (path === 'services/other' ? Promise.reject(broken) : read(path));
    expect(await persistence.services()).toHaveLength(1);
    expect(lines.join('\n')).toContain('file=services/other');
    files.list = () => Promise.reject(broken);
    expect(await persistence.checks()).toEqual([]);
    expect(lines.at(-1)).toContain('directory=checks');
    files.read = () => Promise.reject(broken);
    expect(await persistence.checkStates()).toEqual(new Map());
  });

  test('a failed write is reported to the caller and leaves the old file intact', async () => {
    const { files, lines, persistence } = setUp();
    await persistence.saveService({ service, token: 'old' });
    const write = files.write.bind(files);
    files.write = () => Promise.reject(new Error('ENOSPC: no space left on device, write'));
    await expect(persistence.saveService({ service, token: 'new' })).rejects.toThrow(
      'a registration could not be saved in the data directory: ENOSPC: no space left on device, write. The change will be lost',
    );
    expect(lines.join('\n')).toContain('could not be saved');
    files.write = write;
    expect(await persistence.services()).toEqual([{ service, token: 'old' }]);
  });

  test('a failure to save a check state is logged once, and again only after a write has succeeded', async () => {
    const { clock, files, lines, persistence } = setUp();
    const state = { status: 'passing', output: '', expiresAtMs: clock.wallMs() + 30_000 } as const;
    const write = files.write.bind(files);
    const full = (): Promise<never> => Promise.reject(new Error('ENOSPC'));
    files.write = full;
    for (let updates = 0; updates < 3; updates++) await persistence.saveCheckState('c1', state);
    expect(lines).toHaveLength(1);
    files.write = write;
    await persistence.saveCheckState('c1', state);
    files.write = full;
    await persistence.saveCheckState('c1', state);
    expect(lines).toHaveLength(2);
  });

  test('a saved passing result is not restored after a critical result could not be saved', async () => {
    const { clock, files, persistence } = setUp();
    const passing = { status: 'passing', output: '', expiresAtMs: clock.wallMs() + 30_000 } as const;
    await persistence.saveCheckState('c1', passing);
    files.write = () => Promise.reject(new Error('ENOSPC'));
    await persistence.saveCheckState('c1', passing);
    expect((await persistence.checkStates()).get('c1')?.status).toBe('passing');
    await persistence.saveCheckState('c1', { ...passing, status: 'critical' });
    expect(await persistence.checkStates()).toEqual(new Map());
  });

  test('a registration file is removed even while a write to it is pending', async () => {
    const { files, persistence } = setUp();
    await Promise.all([persistence.saveService({ service, token: '' }), persistence.removeService(service.ID)]);
    expect(files.files.size).toBe(0);
  });

  test('the saved results of checks are read with their times of expiry', async () => {
    const { clock, files, persistence } = setUp();
    const state = { status: 'passing', output: 'fine', expiresAtMs: clock.wallMs() + 30_000 } as const;
    await persistence.saveCheckState('c1', state);
    await persistence.saveCheckState('c2', { status: 'critical', output: 'refused', expiresAtMs: undefined });
    await clock.advance(20_000);
    const others = { status: 'critical', output: 'refused', expiresAtMs: undefined };
    expect(Object.fromEntries(await persistence.checkStates())).toEqual({ c1: state, c2: others });
    expect(files.files.size).toBe(2);
  });
});

describe('the node ID', () => {
  const random = new SeededRandom(7);

  test('the node ID is derived deterministically from the host ID if one is given', async () => {
    const id = await resolveNodeId('', undefined, random, '4c4c4544-0043-4b10-8051-b7c04f443132');
    expect(id).toMatch(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
    expect(await resolveNodeId('', undefined, random, '4c4c4544-0043-4b10-8051-b7c04f443132')).toBe(id);
    expect(await resolveNodeId('', undefined, random, '4c4c4544-0043-4b10-8051-b7c04f443133')).not.toBe(id);
  });

  test('the node ID is generated once and persisted', async () => {
    const files = new MemoryFiles();
    const first = await resolveNodeId('', files, random);
    expect(files.files.get('node-id')).toBe(first);
    expect(await resolveNodeId('', files, random)).toBe(first);
  });

  test('the node ID is new at every start in dev mode', async () => {
    expect(await resolveNodeId('', undefined, random)).not.toBe(await resolveNodeId('', undefined, random));
  });

  test('the node ID is lower-cased and not persisted if it is configured', async () => {
    const files = new MemoryFiles();
    expect(await resolveNodeId('ABCDEF01-0000-4000-8000-000000000001', files, random)).toBe(
      'abcdef01-0000-4000-8000-000000000001',
    );
    expect(files.files.size).toBe(0);
  });

  test.each([
    ['1234', 'specified NodeID is invalid: uuid string is wrong length'],
    ['zzzzzzzz-0000-4000-8000-000000000001', 'specified NodeID is invalid: uuid is improperly formatted'],
  ])('the node ID %s is rejected', async (id, text) => {
    await expect(resolveNodeId(id, undefined, random)).rejects.toThrow(`failed to setup node ID: ${text}`);
  });

  test('loading the node ID fails with an error that names a corrupt node-id file', async () => {
    const files = new MemoryFiles();
    await files.write('node-id', 'nonsense');
    await expect(resolveNodeId('', files, random)).rejects.toThrow('NodeID in node-id is invalid');
  });
});
