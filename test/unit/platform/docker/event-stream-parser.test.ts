import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { EventStreamParser, parseEvent } from '../../../../src/platform/docker/event-stream-parser.ts';

const line = (timeNano: string, name = 'web'): string =>
  `{"status":"start","id":"abc","Type":"container","Action":"start","Actor":{"ID":"abc","Attributes":{"name":${JSON.stringify(name)}}},"scope":"local","time":1795168321,"timeNano":${timeNano}}`;

describe('the event stream', () => {
  test('the event stream yields the same events regardless of chunk boundaries', async () => {
    const nanos = ['1795168321901857300', '1795168321901857301', '1795168321674844123'];
    // A chunk boundary can split a multi-byte character in a label.
    const all = Buffer.from(nanos.map((nano) => `${line(nano, 'wéb ☃')}\n`).join(''));
    await fc.assert(
      fc.property(fc.array(fc.nat(all.length)), (cuts) => {
        const lines = new EventStreamParser();
        const bounds = [0, ...cuts.toSorted((a, b) => a - b), all.length];
        const events = bounds.slice(1).flatMap((end, index) => lines.push(all.subarray(bounds[index], end)));
        expect(events.map(({ timeNano }) => timeNano)).toEqual(nanos);
        expect(events[0]!.Actor.Attributes['name']).toBe('wéb ☃');
      }),
    );
  });

  test('the event stream keeps all 19 digits of timeNano, even if a label contains the text "timeNano"', () => {
    expect(parseEvent(line('1795168321901857301', 'x"timeNano":5'))?.timeNano).toBe('1795168321901857301');
  });

  test('the event stream derives timeNano from the time in seconds if the field is missing', () => {
    const text = '{"Type":"container","Action":"die","Actor":{"ID":"a"},"time":5}';
    expect(parseEvent(text)).toMatchObject({ timeNano: '5000000000', Actor: { Attributes: {} } });
  });

  test('the event stream normalizes Podman’s died event and its exit code', () => {
    const text =
      '{"Type":"container","Action":"died","Actor":{"ID":"a","Attributes":{"containerExitCode":"137","name":"web"}},"time":5}';
    expect(parseEvent(text)).toMatchObject({ Action: 'die', Actor: { Attributes: { exitCode: '137', name: 'web' } } });
  });

  test.each(['', '   ', 'no json', '{}', '{"message":"server error"}', '{"Type":"container","Action":"x","Actor":{}}'])(
    'the event stream skips %j',
    (text) => {
      expect(parseEvent(text)).toBeUndefined();
    },
  );

  test('the event stream accepts a line that starts with the record separator of a JSON text sequence', () => {
    expect(parseEvent(`\u001e${line('1')}`)?.Action).toBe('start');
  });

  test('the event stream skips an event that exceeds the length limit and continues with the next one', () => {
    const lines = new EventStreamParser();
    const all = Buffer.from(`${line('1')}\n${line('2', 'x'.repeat(6 << 20))}\n${line('3')}\n`);
    const seen: string[] = [];
    for (let at = 0; at < all.length; at += 1 << 20) {
      seen.push(...lines.push(all.subarray(at, at + (1 << 20))).map(({ timeNano }) => timeNano));
    }
    expect(seen).toEqual(['1', '3']);
  });
});
