import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  MessageDeduplication,
  recentBufferSize,
} from '../../../../../src/cluster/gossip/serf/message-deduplication.ts';

const ring = (): MessageDeduplication<string> => new MessageDeduplication((a, b) => a === b);

describe('the buffer of recent messages', () => {
  test('the buffer accepts each message of a Lamport time once', () => {
    const recent = ring();
    expect(recent.add(5, 'a', 6)).toBe(true);
    expect(recent.add(5, 'a', 6)).toBe(false);
    expect(recent.add(5, 'b', 6)).toBe(true);
  });

  test('a message with a later Lamport time replaces the older messages in the same buffer slot', () => {
    const recent = ring();
    recent.add(5, 'a', 6);
    expect(recent.add(5 + recentBufferSize, 'b', 5 + recentBufferSize)).toBe(true);
    expect(recent.slots[5]).toEqual({ lTime: 5 + recentBufferSize, messages: ['b'] });
  });

  test('the buffer drops a message whose Lamport time is more than the buffer size behind the clock', () => {
    const recent = ring();
    expect(recent.add(10, 'a', 10 + recentBufferSize)).toBe(true);
    expect(recent.add(9, 'a', 10 + recentBufferSize)).toBe(false);
  });

  test('the buffer drops messages whose Lamport time is below the highest value given to ignoreBefore', () => {
    const recent = ring();
    recent.ignoreBefore(7);
    recent.ignoreBefore(3);
    expect(recent.add(6, 'a', 8)).toBe(false);
    expect(recent.add(7, 'a', 8)).toBe(true);
  });

  test('the buffer holds at most 256 messages per Lamport time', () => {
    const recent = ring();
    for (let i = 0; i < 1000; i++) recent.add(5, `${i}`, 6);
    expect(recent.slots[5]!.messages.length).toBe(256);
  });

  test('the buffer accepts no duplicate in any message order, unless the slot of the message was overwritten', async () => {
    const message = fc.tuple(fc.integer({ min: 1, max: 2000 }), fc.constantFrom('a', 'b'));
    await fc.assert(
      fc.property(fc.array(message, { maxLength: 300 }), (messages) => {
        const recent = ring();
        const delivered = new Set<string>();
        let clockTime = 1;
        for (const [lTime, text] of [...messages, ...messages]) {
          clockTime = Math.max(clockTime, lTime + 1);
          if (!recent.add(lTime, text, clockTime)) continue;
          const id = `${lTime} ${text}`;
          // The buffer may deliver a message twice only if it has forgotten the first delivery. That happens when
          // another Lamport time overwrites the same slot, as in Serf.
          if (delivered.has(id))
            expect(messages.some(([other]) => other !== lTime && (other - lTime) % 512 === 0)).toBe(true);
          delivered.add(id);
        }
      }),
    );
  });
});
