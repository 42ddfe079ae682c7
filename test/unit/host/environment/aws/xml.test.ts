import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { descend, parseXml, textAt, type XmlElement } from '../../../../../src/host/environment/aws/xml.ts';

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
  ['an empty document', '', 'no element'],
  ['plain text', 'hello', 'text outside the root element'],
  ['a document type', '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>', '"<!DOCTYPE'],
  ['a custom entity', '<a>&b;</a>', 'entity &b'],
  ['an entity that is named like an object property', '<a>&toString;</a>', 'entity &toString'],
  ['a bare ampersand', '<a>b & c</a>', 'entity & c'],
  ['an invalid code point', '<a>&#x110000;</a>', 'entity &#x110000'],
  ['an unclosed element', '<a><b></b>', '<a> is not closed'],
  ['an overlapping element', '<a><b></a></b>', '</a> closes b'],
  ['a closing tag without an opening tag', '</a>', '</a> closes nothing'],
  ['a second root element', '<a/><b/>', 'a second root element'],
  ['a malformed tag', '<a b></a>', '"<a b></a>"'],
  ['excessive nesting', '<a>'.repeat(1000), 'more than 64 levels'],
])('XML parsing fails for %s', (_, document, reason) => {
  expect(() => parseXml(document)).toThrow(reason);
});

describe('a generated document', () => {
  const name = fc.stringMatching(/^[A-Za-z_][\w.-]{0,8}$/);
  const text = fc.string({ unit: 'grapheme' }).map((value) => value.trim());
  /** Generates a tree of the given depth with at most three children per element. */
  const tree = (levels: number): fc.Arbitrary<XmlElement> =>
    fc.record({
      name,
      children: levels === 0 ? fc.constant([]) : fc.array(tree(levels - 1), { maxLength: 3 }),
      text,
    });
  const element = tree(3);
  const escape = (value: string): string => value.replace(/[<>&]/g, (each) => `&#${each.charCodeAt(0)};`);
  const write = ({ name, children, text }: XmlElement): string =>
    `<${name}>${escape(text)}${children.map(write).join('')}</${name}>`;

  test('a generated document parses to the original tree', () => {
    fc.assert(
      fc.property(element, (root) => {
        expect(parseXml(write(root))).toEqual(root);
      }),
    );
  });

  test('a generated document is rejected if it is truncated at any position', () => {
    fc.assert(
      fc.property(element, fc.nat(), (root, cut) => {
        const document = write(root);
        expect(() => parseXml(document.slice(0, cut % document.length))).toThrow('invalid or unsupported XML');
      }),
    );
  });
});
