import { expect, test } from 'vitest';
import { LamportClock, lamportTimeMax } from '../../../../../src/cluster/gossip/serf/lamport-clock.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

test('a Lamport clock advances on increment, and when it observes an equal or later time', () => {
  const clock = new LamportClock(new VirtualClock());
  expect(clock.time).toBe(1);
  expect(clock.increment()).toBe(1);
  expect(clock.time).toBe(2);
  clock.witness(1);
  expect(clock.time).toBe(2);
  clock.witness(2);
  expect(clock.time).toBe(3);
  clock.witness(-1);
  expect(clock.time).toBe(3);
});

test('a Lamport clock ignores an implausible time', () => {
  const clock = new LamportClock(new VirtualClock());
  expect(clock.witness(Number.MAX_SAFE_INTEGER)).toBe(false);
  expect(clock.time).toBe(1);
});

test('after the highest plausible time, a new member accepts the next message one ms later', async () => {
  const wall = new VirtualClock();
  const [sender, receiver] = [new LamportClock(wall), new LamportClock(wall)];
  expect(sender.witness(lamportTimeMax(wall))).toBe(true);
  expect(sender.witness(sender.time)).toBe(false);
  await wall.advance(1);
  expect(receiver.witness(sender.increment())).toBe(true);
});
