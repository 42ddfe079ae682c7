// Tests that everything that reports a write as durable has synced its files and their directories.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openPoolKeyring } from '../../../../src/agent/cluster/pool-keyring.ts';
import { checkRegistration, serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { MonitoredFileStore } from '../../../../src/agent/local/monitored-file-store.ts';
import { Persistence } from '../../../../src/agent/local/persistence.ts';
import { resolveNodeId } from '../../../../src/agent/startup/node-id.ts';
import { createFileDurably, writeFileDurably } from '../../../../src/cli/shared/data/durable-file.ts';
import { assignmentFile } from '../../../../src/host/cluster-ports/assignment-file.ts';
import { openAppendFile } from '../../../../src/platform/fs/append-file.ts';
import { openDataDirectory } from '../../../../src/platform/fs/directory-file-store.ts';
import { nodeDisk } from '../../../../src/platform/fs/disk.ts';
import { openRaftDirectory, suffrage } from '../../../../src/cluster/raft/index.ts';
import { silentLogger as logger } from '../../../helpers/logger.ts';
import { PowerCutDirectory } from '../../../helpers/sim/power-cut-directory.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { command } from '../../cluster/raft/support.ts';

const clock = new VirtualClock();

/** Runs the steps, each of which must change the files, and must lose nothing in a power cut after it. */
async function expectDurable(directory: PowerCutDirectory, steps: Readonly<Record<string, () => unknown>>) {
  // The record of Raft's commit index is only a hint, and is never synced.
  const withoutHint = (files: object) => ({ ...files, 'raft/commit': '' });
  for (const [name, step] of Object.entries(steps)) {
    const before = directory.current();
    await step();
    expect(directory.current(), name).not.toEqual(before);
    expect(withoutHint(directory.afterPowerCut()), name).toEqual(withoutHint(directory.current()));
  }
}

async function openFiles() {
  const directory = new PowerCutDirectory();
  const options = { files: await openDataDirectory(directory.root), directory: '', clock, problems: undefined };
  return { directory, files: new MonitoredFileStore(options) };
}

test('a power cut loses a write and a removal that were not synced', async () => {
  const { directory, files } = await openFiles();
  await files.write('kept', 'old', { sync: true });
  await files.write('lost', 'new', { sync: false });
  await files.remove('kept');
  expect(directory.afterPowerCut()).toEqual({ kept: 'old' });
});

test("the agent's state survives a power cut", async () => {
  const { directory, files } = await openFiles();
  const persistence = new Persistence({ files, logger });
  const service = serviceRecord({ id: 'web-1', name: 'web' });
  const check = checkRegistration('n1', undefined, { id: 'alive', name: 'alive', ttlMs: 1000 });
  const key = Buffer.alloc(16, 1);
  let keyring: Awaited<ReturnType<typeof openPoolKeyring>>;
  await expectDurable(directory, {
    'the node ID': () => resolveNodeId('', files, new SeededRandom(1)),
    'a state file': () => assignmentFile(files, logger).write(() => ({ ports: [[56_000, 'digest']] })),
    'a service': () => persistence.saveService({ service, token: '' }),
    'a check': () => persistence.saveCheck({ ...check, token: '' }),
    'the removal of a service': () => persistence.removeService('web-1'),
    'the removal of a check': () => persistence.removeCheck('alive'),
    'a new keyring': async () =>
      (keyring = await openPoolKeyring({ pool: 'lan', encrypt: key.toString('base64'), files, logger })),
    'its confirmation': () => keyring!.confirm(),
    'a second key': () => keyring!.save([key, Buffer.alloc(16, 2)]),
  });
});

test("Raft's vote, log and snapshots survive a power cut", async () => {
  const directory = new PowerCutDirectory();
  const stores = await openRaftDirectory({ disk: nodeDisk(directory.root), directory: 'raft', clock, logger });
  await stores.completeOpening!();
  const { log, stable, snapshots } = stores;
  const configuration = { Servers: [{ Suffrage: suffrage.voter, ID: 'a', Address: '10.0.0.1:8300' }] };
  await expectDurable(directory, {
    'a vote': () => stable.write({ currentTerm: 1, votedTerm: 1, votedFor: 'a' }),
    'the first entry': () => log.append([command(1)]),
    'another entry': () => log.append([command(2)]),
    'a truncation': () => log.truncateFrom(2),
    'a replaced entry': () => log.append([command(2, 'replacement', 2)]),
    'a snapshot': async () => {
      const sink = await snapshots.create({ index: 2, term: 2, configuration, configurationIndex: 1 });
      await sink.write(Buffer.from('state'));
      await sink.commit();
    },
    'a reset of the log': () => log.reset(10),
  });
  await Promise.all([log.close(), stable.close(), stores.commitRecord?.close()]);
});

test('the synced part of the gossip snapshot survives a power cut', async () => {
  const directory = new PowerCutDirectory();
  const file = openAppendFile(join(directory.root, 'serf/local.snapshot'));
  const synced = (change: () => void) => (): Promise<void> => {
    change();
    return file.sync();
  };
  await expectDurable(directory, {
    'the first line': synced(() => file.append('one\n')),
    'another line': synced(() => file.append('two\n')),
    'a compaction': synced(() => file.replace('three\n')),
  });
  await file.close();
});

test('the files that commands write survive a power cut', async () => {
  const directory = new PowerCutDirectory();
  const path = join(directory.root, 'admin.token');
  await expectDurable(directory, {
    'a new file': () => createFileDurably(path, 'one', 0o600),
    'a replaced file': () => writeFileDurably(path, 'two', 0o600),
  });
});
