import { expect, test } from 'vitest';
import { descend, parseXml, textAt } from '../../../../../src/host/environment/aws/xml.ts';

test('the parser reads elements, attributes, CDATA sections, comments and entities', () => {
  const root = parseXml(
    '\uFEFF<?xml version="1.0" encoding="UTF-8"?>\n<!-- x -->\n<a xmlns="http://example.com/" b=\'1\'>\n' +
      '  <item><k>1 &lt; 2 &amp;&#x41;&#66;</k><none/></item><item ><k><![CDATA[<&>]]></k></item>\n</a>\n',
  );
  expect(root.name).toBe('a');
  expect(descend(root, 'item', 'k').map(({ text }) => text)).toEqual(['1 < 2 &AB', '<&>']);
  expect(textAt(root, 'item', 'none')).toBeUndefined();
  expect(textAt(root, 'other')).toBeUndefined();
});

test.each([
  ['an empty document', '', 'at line 1, column 1'],
  ['plain text', 'hello', 'at line 1, column 1'],
  ['an entity that a document type declares', '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>', 'at line 1, column 34'],
  ['an external entity', '<!DOCTYPE a [<!ENTITY b SYSTEM "b.txt">]>\n<a>&b;</a>', 'at line 2, column 4'],
  ['an entity that is named like an object property', '<a>&toString;</a>', 'at line 1, column 4'],
  ['an unclosed element', '<a><b></b>', 'at line 1, column 11'],
  ['a second root element', '<a/><b/>', 'at line 1, column 5'],
  ['excessive nesting', '<a>'.repeat(100_000), 'with too many levels of elements'],
])('XML parsing fails for %s', (_, document, problem) => {
  expect(() => parseXml(document)).toThrow(new Error(`invalid XML ${problem}`));
});

test('the error for a truncated document does not quote the credentials in it', () => {
  expect(() => parseXml('<SecretAccessKey>TOPSECRET')).toThrow(new Error('invalid XML at line 1, column 18'));
});
