// Tests data directory files that operators edit, in the forms that editors, shells and power cuts produce.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openPoolKeyring } from '../../../src/agent/cluster/pool-keyring.ts';
import { AgentTokens } from '../../../src/agent/security/tokens.ts';
import { resolveNodeId } from '../../../src/agent/startup/node-id.ts';
import { parseGoJson } from '../../../src/base/codec/index.ts';
import { StateFile } from '../../../src/base/lib/index.ts';
import { openDataDirectory } from '../../../src/platform/fs/directory-file-store.ts';
import { parsePeers } from '../../../src/cluster/raft/index.ts';
import { recordingLogger } from '../../helpers/logger.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';

let root: string;
beforeEach(() => (root = mkdtempSync(join(tmpdir(), 'portolan-data-'))));
afterEach(() => rmSync(root, { recursive: true, force: true }));

const save = (name: string, bytes: Uint8Array): void => {
  mkdirSync(dirname(join(root, name)), { recursive: true });
  writeFileSync(join(root, name), bytes);
};

describe.each<readonly [string, (text: string) => Buffer]>([
  ['a byte-order mark', (text) => Buffer.from(`\ufeff${text}`)],
  ['CR line endings', (text) => Buffer.from(text.replaceAll('\n', '\r'))],
  ['Windows line endings', (text) => Buffer.from(text.replaceAll('\n', '\r\n'))],
  ['trailing whitespace', (text) => Buffer.from(`${text} \t\n\n`)],
])('files with %s', (_, encode) => {
  test('a keyring file is read', async () => {
    const key = new Uint8Array(32).fill(7);
    save('serf/local.keyring', encode(`[\n  "${Buffer.from(key).toString('base64')}"\n]\n`));
    const files = await openDataDirectory(root);
    const opened = await openPoolKeyring({ pool: 'lan', encrypt: '', files, logger: recordingLogger().logger });
    expect(opened?.keyring.has(key)).toBe(true);
  });

  test('the token file is read', async () => {
    save('acl-tokens.json', encode('{\n  "agent": "a"\n}\n'));
    const configured = { default: '', agent: '', agent_master: '', replication: '' };
    const { logger, lines } = recordingLogger();
    const tokens = new AgentTokens({
      configured: { ...configured, dns: '', config_file_service_registration: '' },
      files: await openDataDirectory(root),
      logger,
    });
    await tokens.load();
    expect([tokens.agent, lines]).toEqual(['a', []]);
  });

  test('the node ID is read', async () => {
    const id = '3f00f006-566c-4792-b069-e4bbece6c267';
    save('node-id', encode(`${id}\n`));
    expect(await resolveNodeId('', await openDataDirectory(root), new SeededRandom(1), undefined)).toBe(id);
  });

  test('peers.json is read', () => {
    const text = '[\n  { "id": "a", "address": "10.0.0.1:8300", "non_voter": false }\n]\n';
    expect(parsePeers(encode(text)).Servers).toMatchObject([{ ID: 'a', Address: '10.0.0.1:8300' }]);
  });
});

test('a file in UTF-16 is refused with its name', async () => {
  save('node-id', Buffer.from('3f00f006-566c-4792-b069-e4bbece6c267', 'utf16le'));
  await expect(resolveNodeId('', await openDataDirectory(root), new SeededRandom(1), undefined)).rejects.toThrow(
    `${join(root, 'node-id')}: the text is not UTF-8`,
  );
  expect(() => parsePeers(Buffer.from('\ufeff[]', 'utf16le'))).toThrow('the text is not UTF-8');
});

describe.each<readonly [string, (text: string) => Buffer]>([
  ['only zero bytes', (text) => Buffer.alloc(text.length)],
  ['zero bytes at their end', (text) => Buffer.from(text).fill(0, 12)],
  ['zero bytes within a value', (text) => Buffer.from(text).fill(0, 12, 16)],
])('files with %s count as damaged', (_, damage) => {
  test('the node ID', async () => {
    save('node-id', damage('3f00f006-566c-4792-b069-e4bbece6c267'));
    await expect(resolveNodeId('', await openDataDirectory(root), new SeededRandom(1), undefined)).rejects.toThrow(
      'NodeID in node-id is invalid: uuid is improperly formatted. Delete the file in the data directory to get a new ID.',
    );
  });

  test('a keyring file', async () => {
    save('serf/local.keyring', damage(JSON.stringify([Buffer.alloc(32, 7).toString('base64')])));
    const files = await openDataDirectory(root);
    await expect(
      openPoolKeyring({ pool: 'lan', encrypt: '', files, logger: recordingLogger().logger }),
    ).rejects.toThrow('serf/local.keyring in the data directory: a keyring file must be a JSON list of base64 keys');
  });

  test('a state file or a registration', async () => {
    save('state.json', damage('{"ID":"a-long-service-id"}'));
    const files = await openDataDirectory(root);
    const { logger, lines } = recordingLogger();
    const file = new StateFile({ files, logger, path: 'state.json', decode: (it) => it, consequence: 'it is ignored' });
    expect(await file.read()).toEqual({ status: 'damaged' });
    expect(JSON.stringify(lines)).toContain('it is not valid JSON');
    const text = await files.read('state.json');
    expect(() => parseGoJson(text!)).toThrow('invalid character');
  });

  test('peers.json', () => {
    const bytes = damage('[{"id":"a-long-node-id","address":"10.0.0.1:8300"}]');
    expect(() => parsePeers(bytes)).toThrow('the file is not valid JSON: invalid character');
  });
});

test('a gossip snapshot that a crash has cut off within a character can be read', async () => {
  save('serf/local.snapshot', Buffer.from('alive: a 10.0.0.1:8301\nalive: \xc3\0\0', 'latin1'));
  const files = await openDataDirectory(root);
  expect(await files.read('serf/local.snapshot', { lenient: true })).toMatch(/^alive: a 10\.0\.0\.1:8301\n/);
});
