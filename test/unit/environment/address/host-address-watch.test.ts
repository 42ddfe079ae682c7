// The address of what this host publishes, while the world around it changes.
import { describe, expect, test } from 'vitest';
import { type HostAddressDecision, HostAddressWatch } from '../../../../src/environment/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const found = (ipv4: string, rest: Partial<HostAddressDecision> = {}): HostAddressDecision => ({
  ipv4,
  source: 'interface eth0',
  detail: '',
  reach: 'everyone',
  rungs: [],
  ...rest,
});
const missing: HostAddressDecision = {
  source: 'none',
  detail: '',
  reach: 'everyone',
  missing: { reason: 'no engine', hint: 'set it', waits: true },
  rungs: [],
};
const unknown: HostAddressDecision = { ...missing, missing: { reason: 'rootless', hint: 'set it', waits: false } };

async function setUp(first: HostAddressDecision = found('10.0.0.1')) {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const answers: { next: HostAddressDecision | Error } = { next: first };
  let changes = 0;
  let looks = 0;
  const watch = new HostAddressWatch({
    first,
    decide: async () => {
      looks++;
      if (answers.next instanceof Error) throw answers.next;
      return answers.next;
    },
    clock,
    logger,
  });
  await watch.start(() => changes++, { isNeeded: true });
  return { clock, lines, answers, watch, changes: () => changes, looks: () => looks };
}

describe('the address of what this host publishes', () => {
  test('is followed when it changes, once, with a line that names both', async () => {
    const { clock, lines, answers, watch, changes } = await setUp();
    await clock.advance(60_000);
    expect(changes()).toBe(0);
    answers.next = found('10.0.0.2');
    await clock.advance(90_000);
    expect(watch.current.ipv4).toBe('10.0.0.2');
    expect(changes()).toBe(1);
    expect(lines).toEqual([expect.stringMatching(/from=10.0.0.1 to=10.0.0.2/)]);
  });

  test.each([[missing], [new Error('no interface')]])('stays when the answer is %s', async (next) => {
    const { clock, answers, watch, changes } = await setUp();
    answers.next = next;
    await clock.advance(90_000);
    expect(watch.current.ipv4).toBe('10.0.0.1');
    expect(changes()).toBe(0);
    answers.next = found('10.0.0.3');
    await clock.advance(30_000);
    expect(watch.current.ipv4).toBe('10.0.0.3');
  });

  test('is found within seconds when the engine comes after the agent', async () => {
    const { clock, lines, answers, watch, changes } = await setUp(missing);
    expect(lines).toEqual([]);
    answers.next = found('172.18.0.1', { reach: 'this-host' });
    await clock.advance(3_000);
    expect(watch.current.ipv4).toBe('172.18.0.1');
    expect(changes()).toBe(1);
  });

  test('is looked for ever less while no engine answers, and at once when it does', async () => {
    const { clock, answers, watch, looks } = await setUp(missing);
    await clock.advance(600_000);
    expect(looks()).toBeLessThan(25);
    answers.next = found('172.18.0.1', { reach: 'this-host' });
    watch.engineAnswers();
    await clock.advance(1);
    expect(watch.current.ipv4).toBe('172.18.0.1');
  });

  test('is looked for every few seconds when the engine answers and does not know', async () => {
    const { clock, answers, looks } = await setUp(missing);
    answers.next = unknown;
    await clock.advance(300_000);
    expect(looks()).toBeGreaterThan(90);
  });

  test('is missed in one warning, once the engine has answered', async () => {
    const { clock, lines, answers } = await setUp(missing);
    answers.next = unknown;
    await clock.advance(60_000);
    expect(lines).toEqual([expect.stringMatching(/WARN.*published ports are not registered: rootless.*set it/i)]);
  });

  test('does not fall back to the bridge when the metadata service is silent for once', async () => {
    const { clock, answers, watch } = await setUp(found('10.6.6.6', { source: 'cloud metadata' }));
    const silent = { source: 'cloud metadata', verdict: 'absent', address: null, detail: 'no answer' } as const;
    answers.next = found('172.17.0.1', { source: 'gateway of network bridge', reach: 'this-host', rungs: [silent] });
    await clock.advance(30_000);
    expect(watch.current.ipv4).toBe('10.6.6.6');
  });

  test('is not looked at any more after the stop', async () => {
    const { clock, answers, watch, changes } = await setUp();
    watch.stop();
    answers.next = found('10.0.0.2');
    await clock.advance(600_000);
    expect(changes()).toBe(0);
    expect(clock.pendingTimers).toBe(0);
  });

  test('is not looked at when settings decide', async () => {
    const clock = new VirtualClock();
    const watch = new HostAddressWatch({ first: found('10.0.0.1'), clock, logger: recordingLogger().logger });
    await watch.start(() => undefined, { isNeeded: true });
    expect(clock.pendingTimers).toBe(0);
  });
});
