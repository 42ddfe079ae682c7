// Replays recorded commands that need a three-member pool, with the built program on loopback.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasLoopbackRange } from '../helpers/loopback.ts';
import { readCapture } from '../helpers/golden/cli-capture.ts';
import { failing, keyChanges, leaving, partlyCompared, withAllMembers } from './cli-pool-captures.ts';
import { built, type Outcome, RecordedAgent, recordedOutcome } from './recorded-agent.ts';

if (!built) console.log('golden/cli-pool: skipped, dist/portolan.js is not built (npm run build)');
if (!hasLoopbackRange) console.log('golden/cli-pool: skipped, the loopback interface lacks 127.0.0.2');

const settings = {
  // The recordings used this gossip key.
  encrypt: 'cg8StVXbQJ0gPvMd9o7yrg==',
  disable_remote_exec: false,
  // With the timing of dev mode, the server would declare a client failed after a pause of less than one second.
  // A keyring query times out after 16 gossip intervals.
  gossip_lan: { gossip_interval: '300ms', probe_interval: '1s', probe_timeout: '500ms', suspicion_mult: 8 },
};
/** Serf's member states, as the API numbers them. */
const status = { alive: 1, leaving: 2, left: 3, failed: 4 } as const;

/** Normalizes output for comparison, because five-digit ports widen columns and members respond in any order. */
const cells = ({ exit, stdout, stderr }: Outcome): object => ({
  exit,
  problems: stderr.split('\n').toSorted(),
  lines: stdout.split('\n').map((line) => line.split(/ {2,}/)),
});

describe.skipIf(!built || !hasLoopbackRange)('recorded Consul commands with a gossip pool', () => {
  let server: RecordedAgent;
  let first: RecordedAgent;
  let second: RecordedAgent;

  beforeAll(async () => {
    server = await RecordedAgent.start(settings);
    await server.untilRegistered();
    first = await server.startClient('cli-1', '127.0.0.2', settings);
    second = await server.startClient('cli-2', '127.0.0.3', settings);
    for (const agent of [first, second]) await agent.untilMembers(({ length }) => length === 3);
  }, 60_000);
  afterAll(() => Promise.all([server, first, second].map((agent) => agent?.stop())));

  const replay = async (name: string): Promise<void> => {
    const capture = readCapture(name);
    expect(cells(await server.run(capture)), name).toEqual(cells(recordedOutcome(capture)));
  };
  const untilStatus = (name: string, expectedStatus: number | undefined): Promise<void> =>
    server.untilMembers((members) => members.find((member) => member.Name === name)?.Status === expectedStatus);

  test.each(withAllMembers)('the output of %s matches the recording', replay);

  test('info-client: the output has the same sections and keys as the recording', async () => {
    const capture = readCapture(partlyCompared[0]!);
    const names = (text: string): string[] => text.split('\n').map((line) => line.replace(/ = .*$/, ''));
    expect(names((await server.run(capture)).stdout)).toEqual(names(capture.stdout.text));
  });

  test('exec-multi: the command prints the recorded lines in any order', async () => {
    const capture = readCapture(partlyCompared[1]!);
    const lines = (text: string): string[] => text.split('\n').toSorted();
    const { exit, stdout, stderr } = await server.run(capture);
    expect({ exit, stderr, lines: lines(stdout) }).toEqual({ exit: 0, stderr: '', lines: lines(capture.stdout.text) });
  });

  test(`gossip keys are rotated: ${keyChanges.join(', ')}`, async () => {
    for (const name of keyChanges) await replay(name);
  });

  test(`a failed member is force-left and pruned: ${failing.join(', ')}`, async () => {
    await second.stop();
    await untilStatus('cli-2', status.failed);
    for (const name of failing) {
      if (name === 'members-after-force-leave') await untilStatus('cli-2', status.left);
      if (name === 'members-after-prune') await untilStatus('cli-2', undefined);
      await replay(name);
    }
  });

  test(`force-leave is run on a live member, which then leaves gracefully: ${leaving.join(', ')}`, async () => {
    const [forceLeave, after, afterLeave] = leaving as [string, string, string];
    await replay(forceLeave);
    await replay(after);
    first.process.kill('SIGTERM');
    await untilStatus('cli-1', status.left);
    await replay(afterLeave);
  });
});
