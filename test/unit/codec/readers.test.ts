// Every reader of what people write reads it or says what is wrong, whatever stands there: nothing else is thrown.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  compileHil,
  GoDurationError,
  GoJsonError,
  HclError,
  HilError,
  parseGoDuration,
  parseHclOrJson,
  parseJsonFile,
  parseYamlFile,
  TextPlaces,
  YamlFileError,
} from '../../../src/codec/index.ts';
import { parseTemplate, TemplateError } from '../../../src/registrator/labels/go-template.ts';
import { parseSelectorTerm, splitSelectorFlag } from '../../../src/registrator/labels/selector.ts';
import { splitWords } from '../../../src/registrator/labels/shell-words.ts';

const marks = [
  '{',
  '}',
  '[',
  ']',
  '(',
  ')',
  ':',
  ',',
  '=',
  '"',
  "'",
  '\\',
  '|',
  '#',
  '//',
  '/*',
  '- ',
  '&a',
  '*a',
  '!',
];
const pieces = [
  'a',
  'é😀',
  '\ud800',
  '\0',
  ' ',
  '\n',
  '\r\n',
  '\t',
  '1',
  '0x1f',
  '-1.5e9',
  'true',
  'null',
  '<<-E\n',
  'E\n',
];
const templates = ['{{', '}}', '${', '.Name', 'if ', 'end', 'range ', 'index ', 'name.full', '10s', 'µs', ' in (b)'];
const texts = fc
  .array(fc.constantFrom(...marks, ...pieces, ...templates), { maxLength: 20 })
  .map((words) => words.join(''));

const sample = { Name: '/web', Config: { Labels: { a: 'b' } } };
const readers: readonly [string, (text: string) => unknown, readonly (new (...args: never[]) => Error)[]][] = [
  ['HCL', (text) => parseHclOrJson(text, { places: new TextPlaces() }), [HclError, GoJsonError]],
  ['JSON in HCL', (text) => parseHclOrJson(`{${text}`, { places: new TextPlaces() }), [HclError, GoJsonError]],
  ['JSON', (text) => parseJsonFile(text, { places: new TextPlaces() }), [GoJsonError]],
  ['YAML', (text) => parseYamlFile(text, new TextPlaces()), [YamlFileError]],
  ['durations', parseGoDuration, [GoDurationError]],
  ['templates of containers', (text) => parseTemplate(text, sample), [TemplateError]],
  ['templates of queries', compileHil, [HilError]],
  ['selectors', (text) => splitSelectorFlag(text).map(parseSelectorTerm), []],
  ['words', splitWords, []],
];

test.each(readers)('%s', (_, read, errors) => {
  fc.assert(
    fc.property(texts, (text) => {
      try {
        read(text);
      } catch (error) {
        expect(errors.some((kind) => error instanceof kind)).toBe(true);
      }
    }),
    { seed: 14, numRuns: 3000 },
  );
});

test.each(readers)('%s, nested deeper than anybody writes', (_, read, errors) => {
  for (const opening of ['{', '[', '(', '{"a":', 'a {', '- ', '{{if .Name}}', '${', '!(']) {
    try {
      read(opening.repeat(50_000 / opening.length));
    } catch (error) {
      expect(errors.some((kind) => error instanceof kind)).toBe(true);
    }
  }
});
