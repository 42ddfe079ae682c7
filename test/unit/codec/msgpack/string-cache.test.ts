import { expect, test } from 'vitest';
import { decodeShape, encodeShape, shapes } from '../../../../src/codec/index.ts';

test('far more texts than are remembered are each read as themselves', () => {
  const shape = shapes.list(shapes.str);
  // "Aa" and "BB" have the same hash.
  const texts = ['Aa', 'BB', '', '\0', 'Aa', ...Array.from({ length: 20_000 }, (_, at) => `web-${at % 9_000}`)];
  expect(decodeShape(shape, encodeShape(shape, texts))).toEqual(texts);
});

test('the same bytes are one text as UTF-8 and another as a key', () => {
  const bytes = encodeShape(shapes.str, 'é');
  const read = [shapes.byteString, shapes.str, shapes.byteString].map((shape) => decodeShape(shape, bytes));
  expect(read).toEqual(['\xc3\xa9', 'é', '\xc3\xa9']);
});
