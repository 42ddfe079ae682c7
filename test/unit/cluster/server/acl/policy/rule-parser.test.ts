import { describe, expect, test } from 'vitest';
import { runSync } from '../../../../../../src/base/lib/index.ts';
import { aclSyntax } from '../../../../../../src/base/model/index.ts';
import {
  parseStoredRulesSliced,
  rulesBytesMax,
  translateRulesSliced,
} from '../../../../../../src/cluster/server/acl/policy/rule-parser.ts';
import { parseRules } from '../../../../../helpers/acl-rules.ts';

const parseStoredRules = (text: string, syntax: number) => runSync(parseStoredRulesSliced(text, syntax));
const translateRules = (text: string): string => runSync(translateRulesSliced(text));

describe('the policy language', () => {
  test('the rule parser reads exact rules, prefix rules and resources without names from HCL', () => {
    const text = `
      acl = "read"
      operator = "write"
      key_prefix "a/" { policy = "list" }
      key "a/b" { policy = "DENY" }
      service "web" { policy = "write" intentions = "deny" }`;
    expect(parseRules(text)).toEqual({
      names: [
        { resource: 'key', match: 'exact', name: 'a/b', access: 'deny' },
        { resource: 'key', match: 'prefix', name: 'a/', access: 'list' },
        { resource: 'service', match: 'exact', name: 'web', access: 'write', intentions: 'deny' },
      ],
      singles: { acl: 'read', operator: 'write' },
    });
  });

  test.each([
    ['blocks', '{"node_prefix":{"":{"policy":"read"}},"keyring":"read"}'],
    ['lists of blocks', '{"node_prefix":[{"":[{"policy":"read"}]}],"keyring":"read"}'],
  ])('the rule parser reads JSON with %s', (_, text) => {
    expect(parseRules(text)).toEqual({
      names: [{ resource: 'node', match: 'prefix', name: '', access: 'read' }],
      singles: { keyring: 'read' },
    });
  });

  test('repeated blocks all apply, in both HCL and JSON', () => {
    const json = '{"key_prefix": {"": {"policy": "write"}}, "key_prefix": {"secret/": {"policy": "deny"}}}';
    const hcl = 'key_prefix "" { policy = "write" } key_prefix "secret/" { policy = "deny" }';
    expect(parseRules(json)).toEqual(parseRules(hcl));
    expect(parseRules(json).names.map(({ name, access }) => [name, access])).toEqual([
      ['', 'write'],
      ['secret/', 'deny'],
    ]);
  });

  test('JSON rules may have trailing commas', () => {
    expect(parseRules('{"operator": "read", "key": {"a": {"policy": "read",},},}').names).toHaveLength(1);
  });

  test.each(['operator = "write" operator = "read"', 'operator = "write" Operator = "read"'])(
    'the repeated key in %s is rejected in new rules, but stored rules still load and translate',
    (text) => {
      expect(() => parseRules(text)).toThrow('remove one of the values');
      expect(parseStoredRules(text, aclSyntax.current).singles).toEqual({ operator: 'read' });
      expect(translateRules(text)).toMatch(/operator = "read"$/);
    },
  );

  test('keywords are case-insensitive and names are case-sensitive', () => {
    const text = 'Key "A" { Policy = "deny" } key "b" { policy = "read" } OPERATOR = "read"';
    expect(parseRules(text)).toEqual({
      names: [
        { resource: 'key', match: 'exact', name: 'A', access: 'deny' },
        { resource: 'key', match: 'exact', name: 'b', access: 'read' },
      ],
      singles: { operator: 'read' },
    });
  });

  test('text after the JSON document is rejected in new rules and ignored in stored rules', () => {
    const text = '{"operator": "read"}, "key": {"a": {"policy": "deny"}}}';
    expect(() => parseRules(text)).toThrow(/after top-level value \(line 1, column 21\)$/);
    expect(parseStoredRules(text, aclSyntax.current)).toEqual({ names: [], singles: { operator: 'read' } });
  });

  test('a rule after a comment and a lone CR is rejected in new rules and stays a comment in stored rules', () => {
    const text = 'operator = "read"\n# old\racl = "write"\n';
    expect(() => parseRules(text)).toThrow('At 2:6: a comment ends with CR alone');
    expect(parseStoredRules(text, aclSyntax.current)).toEqual({ names: [], singles: { operator: 'read' } });
  });

  test('a byte-order mark is rejected, because Consul cannot parse it', () => {
    expect(() => parseRules('\ufeffoperator = "read"')).toThrow(/byte-order mark/);
  });

  test('a key name in a rule is stored as its UTF-8 bytes, one character per byte', () => {
    expect(parseRules('key "ü" { policy = "read" }').names[0]?.name).toBe('\u00c3\u00bc');
  });

  test('the legacy syntax treats every name as a prefix and ignores _prefix blocks', () => {
    const text = 'key "a" { policy = "read" } key_prefix "b" { policy = "write" }';
    expect(parseRules(text, aclSyntax.legacy).names).toEqual([
      { resource: 'key', match: 'prefix', name: 'a', access: 'read' },
    ]);
  });

  test.each([
    ['nonsense {', /^Failed to parse ACL rules: /],
    ['{"key":', /^Failed to parse ACL rules: /],
    ['key { policy = "read" }', /^Failed to parse ACL rules: key must be written as/],
    ['key "a" { policy = "maybe" }', /^Invalid key policy: "maybe" for "a"$/],
    ['key "a" { }', /^Invalid key policy: "" for "a"$/],
    ['service_prefix "" { policy = "list" }', /^Invalid service_prefix policy: /],
    ['service "a" { policy = "read" intentions = "x" }', /^Invalid service intentions policy: /],
    ['acl = "list"', /^Invalid acl policy: /],
    ['operator = 3', /^Invalid operator policy: 3$/],
    [`# ${'x'.repeat(rulesBytesMax)}`, /bytes, \d+ are allowed$/],
  ])('the rule parser rejects %.40s', (text, expected) => {
    expect(() => parseRules(text)).toThrow(expected);
  });

  test('rules in the legacy syntax are translated', () => {
    const text = 'key "a" { policy = "read" }\nservice "" { policy = "write" }\noperator = "read"';
    expect(translateRules(text)).toBe(
      'key_prefix "a" {\n  policy = "read"\n}\n\nservice_prefix "" {\n  policy = "write"\n}\n\noperator = "read"',
    );
  });

  test.each([
    ['# one\n// two\nkey "#" { policy = "read" }', '# one\n// two\nkey_prefix "#" {\n  policy = "read"\n}'],
    ['key "a" {\n  policy = "read" # inner\n}', 'key_prefix "a" {\n  policy = "read" # inner\n}'],
    ['operator = "read" # why\nkeyring = "read"\n# end', 'operator = "read" # why\n\nkeyring = "read"\n\n# end\n'],
    ['operator = "read", /* a\nb */ keyring = "read"', 'operator = "read" /* a\n\nb */\nkeyring = "read"'],
    ['{"operator": "read"}', 'operator = "read"'],
  ])('translating %j keeps the comments', (text, expected) => {
    expect(translateRules(text)).toBe(expected);
  });

  test('invalid legacy rules are not translated', () => {
    expect(() => translateRules('key {')).toThrow(/^Failed to parse ACL rules: /);
    expect(() => translateRules('key "a" { policy = "x" }')).toThrow(/^Invalid key policy/);
  });
});
