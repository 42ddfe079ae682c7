// Tests data directory files that operators edit, in the forms that editors and shells produce.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openPoolKeyring } from '../../../src/agent/cluster/pool-keyring.ts';
import { AgentTokens } from '../../../src/agent/security/tokens.ts';
import { resolveNodeId } from '../../../src/agent/startup/node-id.ts';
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

test('a file that a power cut has filled with zero bytes is refused with its name and that cause', async () => {
  save('node-id', Buffer.alloc(36));
  await expect(resolveNodeId('', await openDataDirectory(root), new SeededRandom(1), undefined)).rejects.toThrow(
    /node-id: .* replace the file if a power cut has damaged it/,
  );
});

test('a gossip snapshot that a crash has cut off within a character can be read', async () => {
  save('serf/local.snapshot', Buffer.from('alive: a 10.0.0.1:8301\nalive: \xc3\0\0', 'latin1'));
  const files = await openDataDirectory(root);
  expect(await files.read('serf/local.snapshot', { lenient: true })).toMatch(/^alive: a 10\.0\.0\.1:8301\n/);
});
