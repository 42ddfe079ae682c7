// A health endpoint's JSON names the cause beside its secrets, so the redaction must leave the other values and the states.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { redactPublishedText } from '../../../../src/base/lib/index.ts';

const json = JSON.stringify;

test.each([
  '{"auth":"pass","tokenizer":"loaded"}',
  '{ "auth": "fail", "token-service": "warn", "secrets": "degraded", "password": "" }',
  json({ m: json({ auth: 'on' }) }),
  `response: ${json({ m: json({ auth: 'up' }) })}`,
  '{"a":"token=","b":"\\u00e9\\/","n":1.0}',
  '{"docs":"http://wiki:main","owner":"ops@example.com"}',
  'auth=degraded',
])('%s is kept', (text) => {
  expect(redactPublishedText(text)).toBe(text);
});

test.each([
  '{"password":"SECRET"}',
  '{"db_pass":"SECRET"}',
  '{"clientSecret":"SECRET"}',
  '{"SecretID":"SECRET"}',
  '{"token":"SECRET"}',
  '{"api_key_2":"SECRET"}',
  'DB_PASSWORD=SECRET',
])('%s is hidden even if the secret is the name of a state', (template) => {
  for (const secret of ['pass', 'ready'])
    expect(redactPublishedText(template.replace('SECRET', secret))).toBe(template.replace('SECRET', '<hidden>'));
});

test.each([
  ['redis://db?auth=pass', 'redis://db?auth=<hidden>'],
  [json({ password: 'a"b\\', db: 'up' }), json({ password: '<hidden>', db: 'up' })],
  [json({ url: 'redis://u:p@db', owner: 'a@b' }), json({ url: 'redis://u:<hidden>@db', owner: 'a@b' })],
  [json({ error: 'Get "/?token=a": refused' }), json({ error: 'Get "/?token=<hidden>": refused' })],
  [`body: ${json({ m: json({ token: 'a' }) })}`, `body: ${json({ m: json({ token: '<hidden>' }) })}`],
  [`body: ${json(['"Authorization: a"'])}`, `body: ${json(['"Authorization: <hidden>"'])}`],
  ['{"a":"token=","b":1}\n{"token":"a\\"b"}\n', '{"a":"token=","b":1}\n{"token":"<hidden>"}\n'],
  [json(['apiKey":"a"}']), json(['apiKey":"<hidden>"}'])],
  [json({ m: json(['password": "a"}']) }), json({ m: json(['password": "<hidden>"}']) })],
  ['{"n":"token=","m":"apiKey":"a"}', '{"n":"token=<hidden>m":"apiKey":"<hidden>"}'],
  [json([json(['password=a&b'])]).replace('&', '\\u0026'), json([json(['password=<hidden>'])])],
])('%s becomes %s', (text, expected) => {
  expect(redactPublishedText(text)).toBe(expected);
});

/** A JSON value, in which `Nested` stands for a string that contains JSON. */
type Tree = string | number | null | Nested | Tree[] | { [name: string]: Tree };
class Nested {
  readonly tree: Tree;
  constructor(tree: Tree) {
    this.tree = tree;
  }
}

const serialize = (tree: Tree, indent: number): string =>
  json(tree, (_, value: unknown) => (value instanceof Nested ? serialize(value.tree, indent) : value), indent);

const secret = 's3cret-0001';
const fragment = fc.constantFrom(
  ...['token=', 'password="', 'key%3D', '"auth":"', 'Authorization: ', 'Bearer ', ' -token ', '/v1/acl/token/'],
  ...['://', 'user:', '@', 'exec: "', 'executable file `', '"', '\\', '\n', ' ', ',', '&', '}', 'é', 'abcdefg1'],
);
const noise = fc.array(fragment, { maxLength: 6 }).map((fragments) => fragments.join(''));
const textWithSecret = fc.constantFrom(
  `Get "/?token=${secret}": refused`,
  `secret_key="a ${secret}"`,
  `postgres://app:${secret}@db`,
  `postgres://app:a",${secret}@db`,
  `"Authorization: Bearer ${secret}"`,
  `"kv get -token ${secret}"`,
  `"/v1/acl/info/${secret}"`,
  `cannot read {"apiKey":"${secret}"}`,
  `secret="{"token":"${secret}"}"`,
  `executable file \`probe ${secret}\` not found`,
);
const secretField = fc.tuple(noise, noise).map(([before, after]) => ({ password: before + secret + after }));

const { document } = fc.letrec<{ document: Tree; value: Tree }>((tie) => ({
  document: fc.oneof(
    fc.array(tie('value'), { maxLength: 4 }),
    fc.dictionary(fc.constantFrom('a', 'b', 'url', 'a"b', 'a\\'), tie('value'), { maxKeys: 4 }),
    secretField,
    fc.constant({ auth: 'pass' }),
  ),
  value: fc.oneof(
    { maxDepth: 4 },
    noise,
    textWithSecret,
    fc.constantFrom(1, null),
    tie('document'),
    tie('document').map((tree) => new Nested(tree)),
  ),
}));

/** Only the strings may differ, and of those neither the names nor the states. */
function expectSameStructure(actual: unknown, tree: Tree): void {
  if (tree instanceof Nested) return expectSameStructure(JSON.parse(actual as string), tree.tree);
  if (typeof tree === 'string' && tree !== 'pass') return expect(actual).toBeTypeOf('string');
  if (typeof tree !== 'object' || tree === null) return expect(actual).toBe(tree);
  const fields = actual as Record<string, unknown>;
  expect(Object.keys(fields)).toEqual(Object.keys(tree));
  for (const [name, value] of Object.entries(tree)) expectSameStructure(fields[name], value);
}

test('redacted JSON keeps its structure at every level of nesting, and has no secret', async () => {
  await fc.assert(
    fc.property(document, fc.constantFrom(0, 2), (tree, indent) => {
      const redacted = redactPublishedText(serialize(tree, indent));
      expect(redacted).not.toContain(secret);
      expectSameStructure(JSON.parse(redacted), tree);
    }),
    { numRuns: 1000 },
  );
});
