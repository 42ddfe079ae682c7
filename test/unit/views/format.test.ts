// Tests the text formatting that the CLI and the web UI share.
import { expect, test } from 'vitest';
import type { TimelineEvent } from '../../../src/base/model/index.ts';
import { asSentence, describeEvent, portText } from '../../../src/views/index.ts';

test.each([
  ['publish the port', 'Publish the port.'],
  ['did you mean SERVICE_TAGS?', 'Did you mean SERVICE_TAGS?'],
])('the message %j becomes the sentence %j', (message, sentence) => {
  expect(asSentence(message)).toBe(sentence);
});

test.each([
  ['80/tcp@9002', '80'],
  ['53/udp@5353', '53/udp'],
  ['53/udp#dns', '53/udp'],
  ['0#worker', ''],
])('the container port %j is shown as %j', (port, text) => {
  expect(portText(port)).toBe(text);
});

test('the text of a "moved" event lists every field that may have changed', () => {
  expect(describeEvent({ kind: 'moved' } as TimelineEvent)).toBe('changed its name, address or port');
});
