// Tests prepared queries: lookup by name, template rendering, validation and deletion.
import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { CallError, namePrefixMatch, type PreparedQuery } from '../../../../../src/base/model/index.ts';
import { type Command, StateStore, templateRegexpProblem } from '../../../../../src/cluster/state/index.ts';
import { register } from '../helpers.ts';

const dc = { Datacenter: 'dc1' };
const idOf = (n: number): string => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`;
const one = idOf(1);
const two = idOf(2);

let store: StateStore;
const apply = (command: Command): unknown => store.apply(store.lastIndex + 1, command);

type Given = Partial<Omit<PreparedQuery, 'Service' | 'Template'>> & {
  readonly Service?: Partial<PreparedQuery['Service']>;
  readonly Template?: Partial<PreparedQuery['Template']>;
};

function query(given: Given): PreparedQuery {
  return {
    ID: one,
    Name: '',
    Session: '',
    Token: '',
    DNS: { TTL: '' },
    CreateIndex: 0,
    ModifyIndex: 0,
    ...given,
    Template: { Type: '', Regexp: '', RemoveEmptyTags: false, ...given.Template },
    Service: {
      Service: 'web',
      Failover: { NearestN: 0, Datacenters: null },
      OnlyPassing: false,
      IgnoreCheckIDs: null,
      Near: '',
      Tags: null,
      NodeMeta: null,
      ServiceMeta: null,
      Connect: false,
      ...given.Service,
    },
  };
}

const template = (given: Given): PreparedQuery =>
  query({ ...given, Template: { Type: namePrefixMatch, ...given.Template } });
const set = (Query: PreparedQuery): unknown =>
  apply({ type: 'PreparedQuery', request: { ...dc, Op: 'create', Query } });
const resolved = (idOrName: string): string | undefined => store.queries.resolve(idOrName, 'alpha')?.Service.Service;

beforeEach(() => {
  store = new StateStore();
  register(store, { Node: 'n' });
});

describe('lookup', () => {
  test('a lookup finds an exact case-insensitive name before any template', () => {
    set(template({ ID: one, Name: 'geo-', Service: { Service: 'by-prefix' } }));
    set(query({ ID: two, Name: 'Geo-DB', Service: { Service: 'exact' } }));
    expect(resolved('geo-db')).toBe('exact');
    expect(resolved('GEO-other')).toBe('by-prefix');
    expect(resolved('other')).toBeUndefined();
  });

  test('a lookup by ID finds a plain query, but fails for a template', () => {
    set(query({ ID: one, Name: 'a' }));
    set(template({ ID: two, Name: 'b' }));
    expect(resolved(one)).toBe('web');
    expect(() => resolved(two)).toThrow(
      new CallError('prepared query templates can only be resolved up by name, not by ID'),
    );
    expect(resolved(idOf(9))).toBeUndefined();
  });

  test('a lookup finds the template with the longest prefix', async () => {
    const name = fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 4 });
    await fc.assert(
      fc.property(fc.uniqueArray(name, { minLength: 1 }), name, (prefixes, requested) => {
        store = new StateStore();
        for (const [i, Name] of prefixes.entries()) {
          set(template({ ID: idOf(i), Name, Service: { Service: `of-${Name}` } }));
        }
        const longest = prefixes
          .filter((prefix) => requested.startsWith(prefix))
          .toSorted((a, b) => b.length - a.length)
          .at(0);
        expect(resolved(requested)).toBe(longest === undefined ? undefined : `of-${longest}`);
      }),
    );
  });
});

describe('a template', () => {
  test('the variables of a template are substituted in all of its strings except metadata keys', () => {
    set(
      template({
        Name: 'geo-',
        Template: { Regexp: '^geo-(.*?)-([^-]+)$', RemoveEmptyTags: true },
        Service: {
          Service: 'db-${match(1)}',
          Near: '${match(2)}',
          Tags: ['${match(9)}', '${name.suffix}', '!${agent.segment}'],
          IgnoreCheckIDs: ['${name.prefix}'],
          NodeMeta: { '${x}': '${name.full}' },
          ServiceMeta: { k: '$${name.full}' },
          Failover: { NearestN: 2, Datacenters: ['${match(2)}'] },
        },
      }),
    );
    expect(store.queries.resolve('geo-big-eu', 'alpha')).toMatchObject({
      ID: one,
      Name: 'geo-',
      Service: {
        Service: 'db-big',
        Near: 'eu',
        Tags: ['big-eu', '!alpha'],
        IgnoreCheckIDs: ['geo-'],
        NodeMeta: { '${x}': 'geo-big-eu' },
        ServiceMeta: { k: '${name.full}' },
        Failover: { NearestN: 2, Datacenters: ['eu'] },
      },
    });
    expect(store.queries.resolve('geo-', '')?.Service).toMatchObject({ Service: 'db-', Near: '', Tags: ['!'] });
    expect(store.queries.get(one).result?.Service.Service).toBe('db-${match(1)}');
  });

  test.each<readonly [Given, string]>([
    [{ Template: { Type: 'nope' } }, "Bad Template.Type 'nope'"],
    [{ Template: { Regexp: '(' } }, 'Bad Regexp: error parsing regexp: missing closing ): `(`'],
    [
      { Service: { Tags: ['a', '${'] } },
      "Bad format '${' in Service.Tags[1]: parse error at 1:3: expected an expression",
    ],
    [{ Service: { Near: '${nope}' } }, "Bad evaluation for '${nope}' in Service.Near: unknown variable accessed: nope"],
  ])('the template %j is rejected: %s', (given, problem) => {
    expect(() => set(template({ Name: 'x', ...given }))).toThrow(
      new CallError(`failed compiling template: ${problem}`),
    );
    expect(store.queries.list().result).toEqual([]);
  });
});

test.each<readonly [string, PreparedQuery, string]>([
  ['a name that is taken', query({ ID: two, Name: 'TAKEN' }), "name 'TAKEN' aliases an existing query name"],
  [
    'a name that is the ID of another query',
    query({ ID: two, Name: one }),
    `name '${one}' aliases an existing query ID`,
  ],
  ['an unknown session', query({ ID: two, Name: 'x', Session: two }), `invalid session "${two}"`],
  ['no ID', query({ ID: '' }), 'Missing Query ID'],
  [
    'an ID that is not a UUID',
    query({ ID: 'x' }),
    'failed prepared query lookup: index error: UUID must be 36 characters',
  ],
])('a query with %s cannot be stored', (_, wanted, problem) => {
  set(query({ ID: one, Name: 'taken' }));
  expect(() => set(wanted)).toThrow(new CallError(problem));
  expect(store.queries.list().result).toMatchObject([{ ID: one }]);
});

test('only one template can have an empty name', () => {
  set(template({ ID: one }));
  expect(() => set(template({ ID: two }))).toThrow('a query template with an empty name already exists');
  set(template({ ID: one, Service: { Service: 'changed' } }));
  expect(resolved('anything')).toBe('changed');
});

test('an update keeps the CreateIndex and frees the old name', () => {
  set(query({ ID: one, Name: 'old' }));
  const created = store.lastIndex;
  apply({ type: 'PreparedQuery', request: { ...dc, Op: 'update', Query: query({ ID: one, Name: 'new' }) } });
  expect(store.queries.get(one)).toMatchObject({
    index: created + 1,
    result: { Name: 'new', CreateIndex: created, ModifyIndex: created + 1 },
  });
  expect(resolved('old')).toBeUndefined();
  expect(resolved('new')).toBe('web');
});

describe('removal', () => {
  const watched = (): { readonly woken: () => boolean } => {
    const keys: string[] = [];
    store.queries.get(one, keys);
    let woken = false;
    store.watch(keys, () => (woken = true));
    return { woken: () => woken };
  };

  test('a query is removed when it is deleted, and its watchers are notified', () => {
    set(query({ Name: 'a' }));
    const { woken } = watched();
    set(query({ ID: two, Name: 'b' }));
    expect(woken()).toBe(false);
    apply({ type: 'PreparedQuery', request: { ...dc, Op: 'delete', Query: query({ ID: one }) } });
    expect(woken()).toBe(true);
    expect(store.queries.get(one)).toEqual({ index: store.lastIndex, result: undefined });
  });

  test('a query is removed when its own session ends, but not when another one does', () => {
    for (const ID of [one, two]) {
      apply({ type: 'Session', request: { ...dc, Op: 'create', Session: { ID, Node: 'n' } } });
    }
    set(query({ ID: one, Session: one }));
    set(query({ ID: two, Session: two }));
    const { woken } = watched();
    apply({ type: 'Session', request: { ...dc, Op: 'destroy', Session: { ID: one } } });
    expect(woken()).toBe(true);
    expect(store.queries.list()).toMatchObject({ index: store.lastIndex, result: [{ ID: two }] });
    apply({ type: 'Deregister', request: { ...dc, Node: 'n' } });
    expect(store.queries.list().result).toEqual([]);
  });
});

describe('template limits', () => {
  const create = (Regexp: string, Service: Partial<PreparedQuery['Service']>): unknown =>
    apply({
      type: 'PreparedQuery',
      request: { ...dc, Op: 'create', Query: query({ Template: { Type: namePrefixMatch, Regexp }, Service }) },
    });

  test.each([
    ['the regular expression', '^(.*)$', 'web'],
    ['interpolation', '', '${name.full}'.repeat(10)],
  ])('a lookup fails if %s takes too many steps', { tags: 'ci' }, (_, Regexp, Service) => {
    create(Regexp, { Service });
    expect(() => store.queries.resolve('a'.repeat(200_000), '')).toThrow('more than 1000000 steps');
    expect(store.queries.resolve('a'.repeat(4096), '')).toBeDefined();
  });

  // Every server must apply a command in the same way, whatever its library for regular expressions accepts.
  test.each([
    String.raw`^(\p{Letter}+)-1$`,
    '^(?P<n>[a-z]+)-(?P<n>1)$',
    `^([a-z]+)|${'a{1000}'.repeat(4)}a{988}`,
    `${'(?:'.repeat(198)}([a-z]+)${')'.repeat(198)}`,
  ])('the portable pattern %# is stored and executed', (Regexp) => {
    create(Regexp, { Service: '${match(1)}' });
    expect(resolved('web-1')).toBe('web');
  });

  test.each([
    '(?)a',
    'a(?i)*',
    String.raw`\p{Emoji}`,
    `${'a{1000}'.repeat(4)}a{998}`,
    `${'('.repeat(200)}${')'.repeat(200)}`,
  ])('the pattern %#, which compiles but is not portable, is not stored', (Regexp) => {
    expect(() => create(Regexp, {})).toThrow('Bad Regexp: too large, or with syntax that templates do not support');
  });

  test('a portable pattern that is too large to compile is stored, and fails only when it is executed', () => {
    create(`(?i)${String.raw`[B-\x{1E942}]`.repeat(290)}`, { Service: '${match(1)}' });
    const [stored] = store.queries.list().result;
    expect(() => resolved('web')).toThrow('expression too large');
    expect(templateRegexpProblem(stored!)).toContain('expression too large');
  });

  test(
    'a template that is already in the Raft log is stored even if it exceeds the size limit for new templates',
    { tags: 'ci' },
    () => {
      create('', { Tags: Array.from({ length: 17 }, () => '${1}'.repeat(1000)) });
      expect(store.queries.list().result).toHaveLength(1);
    },
  );
});
