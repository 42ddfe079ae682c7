// Tests the expressions and results recorded in golden/http/filter-*.json, without the HTTP layer.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { compileFilter, FilterError } from '../../../../src/base/codec/index.ts';
import type { FilterFields } from '../../../../src/base/model/index.ts';
import {
  checkServiceNodeFilterFields,
  healthCheckFilterFields,
  intentionFilterFields,
  nodeFilterFields,
  nodeServiceFilterFields,
  serviceNodeFilterFields,
} from '../../../../src/base/model/index.ts';

const selected = (expression: string, fields: FilterFields, records: Readonly<Record<string, object>>): string[] => {
  const filter = compileFilter(expression, fields);
  return Object.keys(records).filter((name) => filter(records[name]!));
};

const serviceNodes = {
  f1: {
    Node: 'flt-1',
    Datacenter: 'dc1',
    NodeMeta: { os: 'linux' },
    ServiceTags: ['a', 'b'],
    ServicePort: 80,
    ServiceMeta: { env: 'prod', 'my-key': 'dash' },
    ServiceWeights: { Passing: 1, Warning: 1 },
    ServiceEnableTagOverride: false,
    ServiceConnect: {},
    ServiceKind: '',
    ServiceAddress: '',
  },
  f2: {
    Node: 'flt-2',
    Datacenter: 'dc1',
    NodeMeta: { os: 'bsd' },
    ServiceTags: ['b'],
    ServicePort: 81,
    ServiceMeta: { env: 'dev' },
    ServiceWeights: { Passing: 1, Warning: 1 },
    ServiceEnableTagOverride: true,
    ServiceConnect: {},
    ServiceKind: '',
    ServiceAddress: '',
  },
  f3: {
    Node: 'flt-3',
    Datacenter: 'dc1',
    NodeMeta: null,
    ServiceTags: [],
    ServicePort: 82,
    ServiceMeta: {},
    ServiceWeights: { Passing: 7, Warning: 1 },
    ServiceEnableTagOverride: false,
    ServiceConnect: {},
    ServiceKind: '',
    ServiceAddress: '',
  },
};

const entries = {
  n1: {
    Node: { Node: 'fn-1' },
    Service: { ID: 'n1', Proxy: { MeshGateway: {}, Expose: {} }, Connect: {} },
    Checks: [
      { Name: 'a', Status: 'critical' },
      { Name: 'b', Status: 'passing' },
    ],
  },
  n2: {
    Node: { Node: 'fn-2' },
    Service: { ID: 'n2', Proxy: { MeshGateway: {}, Expose: {} }, Connect: {} },
    Checks: [],
  },
  n3: {
    Node: { Node: 'fn-3' },
    Service: {
      ID: 'n3',
      Kind: 'connect-proxy',
      TaggedAddresses: { lan: { Address: '192.0.2.1', Port: 5 } },
      Connect: {},
      Proxy: {
        DestinationServiceName: 'fn-app',
        Upstreams: [
          { DestinationName: 'u1', LocalBindPort: 5 },
          { DestinationName: 'u2', LocalBindPort: 6 },
        ],
        MeshGateway: {},
        Expose: {},
      },
    },
    Checks: [{ Name: 'a', Status: 'passing' }],
  },
};

describe('compileFilter', () => {
  test.each([
    ['ServicePort == 80', 'f1'],
    ['ServicePort != 80', 'f2 f3'],
    ['ServicePort == 0x50', undefined],
    ['ServicePort == "0x50"', 'f1'],
    ['ServicePort == "0120"', 'f1'],
    ['ServiceMeta.env == prod', 'f1'],
    ['ServiceMeta["my-key"] == dash', 'f1'],
    ['ServiceMeta[ `my-key` ]==dash', 'f1'],
    ['ServiceMeta.env == "prod" or ServiceMeta.env == `dev`', 'f1 f2'],
    ['ServiceMeta.env != prod', 'f2 f3'],
    ['ServiceMeta.none == ""', ''],
    ['ServiceMeta.none != "x"', 'f1 f2 f3'],
    ['ServiceMeta.none matches ".*"', 'f1 f2 f3'],
    ['ServiceMeta.none not matches ".*"', 'f1 f2 f3'],
    ['"x" in ServiceMeta.none', ''],
    ['"x" not in ServiceMeta.none', 'f1 f2 f3'],
    ['ServiceMeta.constructor == x', ''],
    ['constructor in ServiceMeta', ''],
    ['a in ServiceTags', 'f1'],
    ['"b" in ServiceTags and not "a" in ServiceTags', 'f2'],
    ['ServiceTags contains b', 'f1 f2'],
    ['ServiceTags not contains b', 'f3'],
    ['b not in ServiceTags', 'f3'],
    ['ServiceTags is empty', 'f3'],
    ['ServiceTags is not empty', 'f1 f2'],
    ['ServiceMeta is empty', 'f3'],
    ['env in ServiceMeta', 'f1 f2'],
    ['NodeMeta.os matches "^(linux|bsd)$"', 'f1 f2 f3'],
    ['os in NodeMeta and NodeMeta.os matches "^(linux|bsd)$"', 'f1 f2'],
    ['NodeMeta.os not matches "^l"', 'f2 f3'],
    ['Node == "flt-1" or (Node == "flt-2" and ServicePort == 81)', 'f1 f2'],
    ['not ServicePort == 80 and ServiceTags is empty', 'f3'],
    ['not not ServicePort == 80', 'f1'],
    ['ServiceEnableTagOverride == true', 'f2'],
    ['ServiceEnableTagOverride == t', 'f2'],
    ['ServiceWeights.Passing == 7', 'f3'],
    ['"lt-2" in Node', 'f2'],
    ['Node contains "lt-3"', 'f3'],
    [String.raw`Node == "fl\x74-1"`, 'f1'],
    ['Datacenter == dc1 and ServiceKind == ""', 'f1 f2 f3'],
    ['ServiceConnect.Native == false', 'f1 f2 f3'],
    ['ServiceAddress == ""', 'f1 f2 f3'],
    ['  ( ServicePort==82 )  ', 'f3'],
    ['Datacenter == dc1\n\tand\rServicePort == 82', 'f3'],
  ])('compileFilter filters service instances by %s', (expression, expected) => {
    if (expected === undefined) {
      expect(() => compileFilter(expression, serviceNodeFilterFields)).toThrow(FilterError);
    } else {
      expect(selected(expression, serviceNodeFilterFields, serviceNodes).join(' ')).toBe(expected);
    }
  });

  test.each([
    ['Checks.Status == critical', 'n1'],
    ['Checks.Status == passing', 'n1 n3'],
    ['Checks.Status != critical', 'n1 n3'],
    ['Checks.Status != passing', 'n1'],
    ['not Checks.Status == critical', 'n2 n3'],
    ['Checks.Name matches "^b"', 'n1'],
    ['Checks.Name not matches "^b"', 'n1 n3'],
    ['Checks.Status == warning', ''],
    ['Checks is not empty', 'n1 n3'],
    ['Checks is empty', 'n2'],
    ['Service.Proxy.Upstreams.DestinationName == u2', 'n3'],
    ['Service.Proxy.Upstreams is empty', 'n1 n2'],
    ['Service.Proxy.Upstreams.LocalBindPort != 5', 'n3'],
    ['Service.Proxy.DestinationServiceName == "fn-app"', 'n3'],
    ['Service.Connect.Native == false', 'n1 n2 n3'],
    ['Service.Kind != "connect-proxy"', 'n1 n2'],
    ['Service.TaggedAddresses.lan.Port == 5', 'n3'],
    ['lan in Service.TaggedAddresses', 'n3'],
    ['Node.Node == "fn-2" and Checks is empty', 'n2'],
  ])('compileFilter filters health entries by %s', (expression, expected) => {
    expect(selected(expression, checkServiceNodeFilterFields, entries).join(' ')).toBe(expected);
  });

  test('a filter on a missing nested object does not match the service (Consul drops the connection instead)', () => {
    expect(selected('Proxy.MeshGateway.Mode == ""', nodeServiceFilterFields, { web: { ID: 'web' } })).toEqual([]);
    expect(selected('Connect.Native == false', nodeServiceFilterFields, { web: { ID: 'web' } })).toEqual([]);
  });

  test.each([
    [serviceNodeFilterFields, 'Bogus == 1', 'Selector "Bogus" is not valid'],
    [serviceNodeFilterFields, 'ServiceMeta == 1', 'Invalid match operator "Equal" for selector "ServiceMeta"'],
    [serviceNodeFilterFields, 'ServicePort is empty', 'Invalid match operator "Is Empty" for selector "ServicePort"'],
    [
      serviceNodeFilterFields,
      'ServicePort == abc',
      'Failed to coerce value "abc" for selector "ServicePort": strconv.ParseInt: parsing "abc": invalid syntax',
    ],
    [
      serviceNodeFilterFields,
      'ServicePort == 9223372036854775808',
      'Failed to coerce value "9223372036854775808" for selector "ServicePort": ' +
        'strconv.ParseInt: parsing "9223372036854775808": value out of range',
    ],
    [serviceNodeFilterFields, 'ServicePort matches "8"', 'Invalid match operator "Matches" for selector "ServicePort"'],
    [serviceNodeFilterFields, 'ServiceTags == a', 'Invalid match operator "Equal" for selector "ServiceTags"'],
    [serviceNodeFilterFields, 'ServicePort contains a', 'Invalid match operator "In" for selector "ServicePort"'],
    [
      serviceNodeFilterFields,
      'Node matches "("',
      'Failed to compile regular expression "(": error parsing regexp: missing closing ): `(`',
    ],
    [
      serviceNodeFilterFields,
      'ServiceEnableTagOverride == maybe',
      'Failed to coerce value "maybe" for selector "ServiceEnableTagOverride": ' +
        'strconv.ParseBool: parsing "maybe": invalid syntax',
    ],
    [serviceNodeFilterFields, 'CreateIndex == 1', 'Selector "CreateIndex" is not valid'],
    [serviceNodeFilterFields, 'ServiceMeta.a.b == 1', 'Selector "ServiceMeta.a.b" is not valid'],
    [serviceNodeFilterFields, 'constructor == 1', 'Selector "constructor" is not valid'],
    [checkServiceNodeFilterFields, 'ServiceID == x', 'Selector "ServiceID" is not valid'],
    [checkServiceNodeFilterFields, 'Node == x', 'Invalid match operator "Equal" for selector "Node"'],
    [healthCheckFilterFields, 'CheckId == x', 'Selector "CheckId" is not valid'],
    [nodeServiceFilterFields, 'ServiceName == x', 'Selector "ServiceName" is not valid'],
    [intentionFilterFields, 'Nope == x', 'Selector "Nope" is not valid'],
  ])('case %#: the filter %s is rejected with: %s', (fields, expression, message) => {
    const code = message.startsWith('Selector ') ? 'invalid-selector' : undefined;
    expect(() => compileFilter(expression, fields)).toThrow(new FilterError(message, code));
  });

  test.each([
    ['Node == ', '1:9 (8): no match found'],
    ['Node = x', '1:6 (5): no match found'],
    ['(Node == x', '1:11 (10): no match found'],
    ['Node == "x', '1:9 (8): rule "string"'],
    ['Node == x and', '1:14 (13): no match found'],
    ['Node == x\nand y', '2:6 (15): no match found'],
    ['lt-2 in Node', '1:3 (2): no match found'],
    ['Meta[k]==a', '1:6 (5): rule "index": Invalid index'],
    ['Node == _x', '1:9 (8): no match found'],
    ['', '1:1 (0): no match found'],
    [String.raw`Node == "\q"`, '1:9 (8): rule "string": invalid syntax'],
    [`${'('.repeat(500)}Node == x`, '1:251 (250): nested deeper'],
    [`${'not '.repeat(500)}Node == x`, '1:1001 (1000): nested deeper'],
    ['x'.repeat(20_000), '1:1 (0): expression is longer'],
  ])('the filter %.30j causes a syntax error', (expression, message) => {
    expect(() => compileFilter(expression, nodeFilterFields)).toThrow(message);
  });

  test('a chain of 1,000 alternatives does not hit the nesting limit', () => {
    const expression = Array.from({ length: 1000 }, (_, i) => `Port == ${i}`).join(' or ');
    expect(compileFilter(expression, nodeServiceFilterFields)({ Port: 999 })).toBe(true);
  });

  test('any input either compiles or throws a FilterError', { tags: 'ci' }, async () => {
    const word = fc.constantFrom(
      ...'Node Meta .a ["a"] == != not and or in is empty matches contains ( ) "x" `y` -1 1.5 " \\ [ x'.split(' '),
      ' ',
      '  ',
    );
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 20 }), (words) => {
        try {
          compileFilter(words.join(''), nodeFilterFields)({ Node: 'x' });
        } catch (error) {
          expect(error).toBeInstanceOf(FilterError);
        }
      }),
      { numRuns: 3000 },
    );
  });
});

describe('the regular expression budget', () => {
  /** Each pattern is charged more than half of the steps of a record for `record`. */
  const slowFilter = (patterns: number) =>
    compileFilter(
      Array.from({ length: patterns }, (_, n) => `Output matches "(?:a?){400}a{150}${n}$"`).join(' or '),
      healthCheckFilterFields,
    );
  const record = { Output: 'a'.repeat(2500) };
  /** Returns a clock on which every measurement takes these times. */
  const clockOf = (cpuMs: number, elapsedMs = cpuMs) => {
    let reads = 0;
    let elapsedReads = 0;
    return {
      wallMs: () => 0,
      after: () => ({ cancel: () => undefined }),
      cpuMs: () => reads++ * cpuMs,
      monotonicMs: () => elapsedReads++ * elapsedMs,
      reads: () => reads,
    };
  };
  const outputs = (count: number, length: number) =>
    Array.from({ length: count }, () => ({ Output: 'a'.repeat(length) }));

  test('the worst case of one record is limited', { tags: 'ci' }, () => {
    expect(slowFilter(1)(record)).toBe(false);
    expect(() => slowFilter(2)(record)).toThrow('too expensive');
  });

  test('a filter that has used its time fails until renew() is called', () => {
    const filter = compileFilter('Output matches "1.{30}x"', healthCheckFilterFields, clockOf(1));
    expect(() => outputs(200, 1000).some(filter)).toThrow('too expensive');
    expect(() => filter({ Output: 'x' })).toThrow('too expensive');
    filter.renew();
    expect(filter({ Output: 'x' })).toBe(false);
  });

  test.each([
    ['the allowance grows with the text', clockOf(0.1)],
    ['the time of other processes is not charged', clockOf(0.1, 10)],
    ['the time of other threads is not charged', clockOf(10, 0.1)],
  ])('%s', (_, clock) => {
    const filter = compileFilter('Output matches "^x"', healthCheckFilterFields, clock);
    expect(outputs(5000, 1000).some(filter)).toBe(false);
    expect(clock.reads()).toBeGreaterThan(5000);
  });

  test('many patterns get no more time for a text than four', () => {
    const terms = Array.from({ length: 20 }, (_, n) => `Output matches "^x${n}"`);
    const filter = compileFilter(terms.join(' or '), healthCheckFilterFields, clockOf(1));
    expect(() => outputs(200, 1000).some(filter)).toThrow('too expensive');
  });

  test('the time of other comparisons is not charged', () => {
    let nowMs = 0;
    const clock = { ...clockOf(0), cpuMs: () => nowMs, monotonicMs: () => nowMs };
    const filter = compileFilter('Output matches "x" or Notes == "b"', healthCheckFilterFields, clock);
    const slow = {
      Output: 'a'.repeat(1000),
      get Notes() {
        nowMs += 10;
        return '';
      },
    };
    expect(Array.from({ length: 100 }, () => slow).some(filter)).toBe(false);
  });

  test('a small evaluation does not read the CPU time', () => {
    const clock = clockOf(1);
    expect(outputs(50, 10).some(compileFilter('Output matches "^x"', healthCheckFilterFields, clock))).toBe(false);
    expect(clock.reads()).toBe(0);
  });

  test.each(['timeout|refused|reset by peer', '(?i)error', '^web-[0-9]+$', '.*foo.*'])(
    'the pattern %s works on 10,000 outputs of 4 kB',
    { tags: 'ci' },
    (pattern) => {
      const filter = compileFilter(`Output matches "${pattern}"`, healthCheckFilterFields);
      const healthy = { Output: 'HTTP GET /health: 200 OK, ready '.repeat(128) };
      const others = ['web-1', 'Error: foo refused'].map((Output) => ({ Output }));
      expect([...Array.from({ length: 10_000 }, () => healthy), ...others].filter(filter)).toHaveLength(1);
    },
  );

  test('the total size of the compiled patterns is limited', () => {
    expect(() => slowFilter(200)).toThrow('expression too large');
  });

  test('ordinary patterns on 50,000 records are evaluated', { tags: 'ci' }, () => {
    const filter = compileFilter(
      'Node matches "^node-[0-9]+$" and Output matches "HTTP.*200"',
      healthCheckFilterFields,
    );
    const checks = Array.from({ length: 50_000 }, (_, n) => ({ Node: `node-${n}`, Output: 'HTTP GET: 200 OK' }));
    expect(checks.every((check) => filter(check))).toBe(true);
  });
});

describe('syntax and selectors of newer Consul versions', () => {
  const instances = {
    a: {
      Service: {
        Tags: ['v1', 'prod'],
        Meta: { env: 'prod' },
        TaggedAddresses: { wan: { Address: '192.0.2.1', Port: 80 } },
        Locality: { Region: 'eu', Zone: 'eu-1' },
      },
      Checks: [
        { Name: 'http', Status: 'critical', ServiceTags: ['v1'], Interval: '5s' },
        { Name: 'disk', Status: 'passing', ServiceTags: [] },
      ],
    },
    b: {
      Service: { Tags: ['v2'], Meta: { team: 'prod' }, SocketPath: '/run/b.sock' },
      Checks: [
        { Name: 'http', Status: 'passing', ServiceTags: ['v2'] },
        { Name: 'disk', Status: 'critical', ServiceTags: [] },
      ],
    },
    empty: { Service: { Tags: null, Meta: null }, Checks: [] },
  };

  test.each([
    ['any Checks as c { c.Name == http and c.Status == critical }', ['a']],
    ['all Service.Tags as tag { tag matches "^v" }', ['b', 'empty']],
    ['any Service.Tags as i, tag {tag == prod and i == 1}', ['a']],
    ['any Service.Meta as key { key == team }', ['b']],
    ['any Service.Meta as _, value { value == prod }', ['a', 'b']],
    ['any Service.Meta as key, _ { key == env }', ['a']],
    ['any Service.TaggedAddresses as _, address { address.Port == 80 }', ['a']],
    ['any Checks as c { any c.ServiceTags as tag { tag == v2 and c.Status == passing } }', ['b']],
    ['any Checks as c { c.Status == critical and v1 in Service.Tags }', ['a']],
    ['not any Checks as c { c.Status == critical } or v2 in Service.Tags', ['b', 'empty']],
    ['any in Service.Tags', []],
    ['Service.Locality.Zone == "eu-1"', ['a']],
    ['Service.Locality.Zone != "eu-1"', ['b', 'empty']],
    ['Service.SocketPath != ""', ['b']],
    ['Service.PeerName == "" and Node.PeerName != east or Checks.Interval == "5s"', ['a']],
  ])('the filter %s selects the expected instances', (expression, expected) => {
    expect(selected(expression, checkServiceNodeFilterFields, instances)).toEqual(expected);
  });

  test.each([
    ['any Service.Port as p { p == 1 }', 'Selector "Service.Port" is not a list or a map'],
    ['any Checks.ServiceTags as t { t == a }', 'Selector "Checks.ServiceTags" is not valid'],
    ['any Checks as c { c.Bogus == 1 }', 'Selector "c.Bogus" is not valid'],
    ['any Checks as c { c.Name == a } and c.Name == b', 'Selector "c.Name" is not valid'],
    ['any Checks as c, c { c.Name == a }', 'cannot both be named "c"'],
    ['any Checks as c { c.Name == a', 'no match found'],
  ])('the filter %s is rejected', (expression, message) => {
    expect(() => compileFilter(expression, checkServiceNodeFilterFields)).toThrow(message);
  });

  test('nested any/all expressions fail when they exceed the step budget', { tags: 'ci' }, () => {
    const expression = `${'any Service.Tags as t { '.repeat(100)}t == absent${' }'.repeat(100)}`;
    expect(() => selected(expression, checkServiceNodeFilterFields, instances)).toThrow('too expensive');
  });

  // These cases verify that the step budget counts the size of the data that a condition reads. With 17 nested `any`
  // expressions, the innermost condition runs 131,072 times, which alone would not exceed the budget.
  test.each([
    'Service.Address contains ab',
    'Checks.Name == absent',
    'absent in Checks.ServiceTags',
    'Service.Meta is empty',
    'not any Service.Meta as key { key == key0 }',
    'not t matches "(?:x?){1000}"',
  ])(
    'the step budget of an any/all expression includes the work of its inner condition: %s',
    { tags: 'ci' },
    (body) => {
      const names = Array.from({ length: 1000 }, (_, at) => `key${at}`);
      const record = {
        Service: {
          Tags: ['a', 'b'],
          Address: 'a'.repeat(4096),
          Meta: Object.fromEntries(names.map((key) => [key, ''])),
        },
        Checks: body.includes('Tags') ? [{ ServiceTags: names }] : names.map((Name) => ({ Name })),
      };
      const nested = (depth: number) => `${'any Service.Tags as t { '.repeat(depth)}${body}${' }'.repeat(depth)}`;
      expect(selected(nested(2), checkServiceNodeFilterFields, { record })).toEqual([]);
      expect(() => selected(nested(17), checkServiceNodeFilterFields, { record })).toThrow('too expensive');
    },
  );
});
