// Tests the text formatting that the CLI and the web UI share.
import { expect, test } from 'vitest';
import { asSentence } from '../../../src/views/index.ts';

test.each([
  ['publish the port', 'Publish the port.'],
  ['did you mean SERVICE_TAGS?', 'Did you mean SERVICE_TAGS?'],
])('the message %j becomes the sentence %j', (message, sentence) => {
  expect(asSentence(message)).toBe(sentence);
});
