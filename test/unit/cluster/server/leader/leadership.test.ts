import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Consensus } from '../../../../../src/cluster/server/index.ts';
import { type Duties, Leadership, reconcileIntervalMs } from '../../../../../src/cluster/server/leader/leadership.ts';
import { silentLogger } from '../../../../helpers/logger.ts';
import { silentMetrics as metrics } from '../../../../helpers/metrics.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

let clock: VirtualClock;
let events: string[];
let isLeader: boolean;
let isLeaseHeld: boolean;
let lead: (now: boolean) => void;
/** The replaceable implementations behind the fake Raft log and the fake leader duties. */
let behaviour: {
  barrier: () => Promise<void>;
  initialize: () => Promise<void>;
  establish: () => Promise<void>;
  transfer: () => Promise<void>;
  reconcile: (item: string) => Promise<void>;
};
let leadership: Leadership<string>;

beforeEach(() => {
  clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  events = [];
  isLeader = false;
  isLeaseHeld = true;
  const succeed = async (): Promise<void> => {};
  behaviour = {
    barrier: succeed,
    initialize: succeed,
    establish: succeed,
    transfer: () => Promise.reject(new Error('nobody else')),
    reconcile: succeed,
  };
  const listeners: (() => void)[] = [];
  lead = (now) => {
    isLeader = now;
    for (const listener of listeners) listener();
  };
  const log = {
    get isLeader() {
      return isLeader;
    },
    get isLeaseHeld() {
      return isLeaseHeld;
    },
    barrier: () => behaviour.barrier(),
    transferLeadership: async () => {
      events.push('transfer');
      await behaviour.transfer();
    },
    onLeadership: (listener: () => void) => {
      listeners.push(listener);
      return () => undefined;
    },
  } as unknown as Consensus;
  const duties: Duties<string> = {
    announce: () => events.push('announce'),
    initialize: () => behaviour.initialize(),
    establish: async () => {
      events.push('establish');
      await behaviour.establish();
    },
    revoke: () => events.push('revoke'),
    reconcileAll: async () => void events.push('all'),
    reconcileOne: async (item) => {
      events.push(item);
      await behaviour.reconcile(item);
    },
  };
  leadership = new Leadership({ log, clock, logger: silentLogger, metrics, duties });
});

afterEach(() => leadership.stop());

/** Returns the events recorded since the last call. */
function takeEvents(): string {
  return events.splice(0).join(' ');
}

test('a server that never becomes the leader runs no leader duties', async () => {
  await leadership.start();
  leadership.enqueue('m');
  await clock.advance(2 * reconcileIntervalMs);
  leadership.stop();
  expect(takeEvents()).toBe('');
});

describe('the leader loop', () => {
  test("the leader loop waits for a Raft barrier, starts the leader's duties and then reconciles all members", async () => {
    let pass: () => void = () => undefined;
    behaviour.barrier = () => new Promise((resolve) => (pass = resolve));
    await leadership.start();
    lead(true);
    await clock.advance(1000);
    expect(takeEvents()).toBe('announce');
    expect(leadership.isReady).toBe(false);
    pass();
    await clock.advance(1);
    expect(takeEvents()).toBe('establish all');
    expect(leadership.isReady).toBe(true);
    isLeaseHeld = false;
    expect(leadership.isReady).toBe(false);
  });

  test('the leader serves no requests until it has initialized the state', async () => {
    let finish: () => void = () => undefined;
    behaviour.initialize = () => new Promise((resolve) => (finish = resolve));
    await leadership.start();
    lead(true);
    await clock.advance(1000);
    expect(leadership.isReady).toBe(false);
    finish();
    await clock.advance(1);
    expect(leadership.isReady).toBe(true);
  });

  test('the leader loop reconciles members on gossip events, and all members every minute', async () => {
    await leadership.start();
    lead(true);
    await clock.advance(10);
    takeEvents();
    leadership.enqueue('m1');
    leadership.enqueue('m2');
    await clock.advance(10);
    expect(takeEvents()).toBe('m1 m2');
    await clock.advance(reconcileIntervalMs);
    expect(takeEvents()).toBe('all');
  });

  test('the leader loop continues after a member fails to reconcile', async () => {
    await leadership.start();
    lead(true);
    await clock.advance(10);
    takeEvents();
    behaviour.reconcile = (item) => (item === 'bad' ? Promise.reject(new Error('no')) : Promise.resolve());
    leadership.enqueue('bad');
    leadership.enqueue('good');
    await clock.advance(10);
    expect(takeEvents()).toBe('bad good');
  });

  test('the leader loop queues at most 256 members for reconciliation', async () => {
    await leadership.start();
    lead(true);
    for (let i = 0; i < 1000; i++) leadership.enqueue('m');
    await clock.advance(10);
    expect(
      takeEvents()
        .split(' ')
        .filter((what) => what === 'm'),
    ).toHaveLength(256);
  });

  test('the leader loop stops when leadership is lost', async () => {
    await leadership.start();
    lead(true);
    await clock.advance(10);
    takeEvents();
    lead(false);
    expect(leadership.isReady).toBe(false);
    leadership.enqueue('m');
    await clock.advance(2 * reconcileIntervalMs);
    expect(takeEvents()).toBe('revoke');
    expect(clock.pendingTimers).toBe(0);
  });

  test("the leader loop restarts the leader's duties after a snapshot restore, and makes the agents sync", async () => {
    await leadership.start();
    lead(true);
    await clock.advance(10);
    takeEvents();
    leadership.reestablish();
    await clock.advance(10);
    expect(takeEvents()).toBe('revoke announce establish all');
  });
});

describe('if the duties fail to start', () => {
  test("leadership is transferred if the leader's duties fail to start", async () => {
    behaviour.establish = () => Promise.reject(new Error('no'));
    behaviour.transfer = async () => {};
    await leadership.start();
    lead(true);
    await clock.advance(60_000);
    expect(takeEvents()).toBe('announce establish revoke transfer');
  });

  test("the leader's duties are started again if the leadership transfer fails", async () => {
    behaviour.establish = async () => {
      behaviour.establish = async () => {};
      throw new Error('no');
    };
    await leadership.start();
    lead(true);
    await clock.advance(4_999);
    expect(takeEvents()).toBe('announce establish revoke transfer transfer transfer');
    await clock.advance(1);
    expect(takeEvents()).toBe('establish all');
  });
});

describe('consecutive leader loops', () => {
  test('after leadership is lost and regained, the new leader loop starts only when the previous one has finished', async () => {
    let fail: (error: Error) => void = () => undefined;
    behaviour.establish = () => new Promise((_, reject) => (fail = reject));
    await leadership.start();
    lead(true);
    await clock.advance(10);
    lead(false);
    lead(true);
    await clock.advance(10);
    expect(takeEvents()).toBe('announce establish revoke announce');
    behaviour.establish = async () => {};
    fail(new Error('leadership lost'));
    await clock.advance(10);
    expect(takeEvents()).toBe('revoke establish all');
    expect(leadership.isReady).toBe(true);
  });
});

describe('a server that starts as the leader', () => {
  beforeEach(() => {
    isLeader = true;
  });

  test('a server that starts as the leader has started its duties when start resolves', async () => {
    await leadership.start();
    expect(takeEvents()).toBe('announce establish all');
  });

  test('a server that starts as the leader fails to start if its duties fail', async () => {
    behaviour.establish = () => Promise.reject(new Error('no'));
    await expect(leadership.start()).rejects.toThrow('no');
    leadership.stop();
  });
});
