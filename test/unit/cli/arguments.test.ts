// Tests that no command drops a word of its command line silently.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseArguments } from '../../../src/cli/arguments.ts';
import { commands, internalCommands } from '../../../src/cli/command-table.ts';
import { FlagError, type FlagKind, parseFlags } from '../../../src/base/config/index.ts';
import { type FakeAgent, fakeAgent } from '../../helpers/components/cli.ts';

const stray = 'hunter2';
// The agent parses its own arguments, and rejects operands.
const definitions = [...commands, ...internalCommands]
  .map(({ documentation }) => documentation)
  .filter(({ name }) => name !== 'agent');
const withoutOperands = definitions.filter(({ operands }) => operands === undefined);
const withStrayWord = await Promise.all(withoutOperands.map((definition) => parseArguments(definition, [stray])));
const ignoring = withoutOperands.filter((_, index) => withStrayWord[index]!.warnings.length > 0);
const refusing = withoutOperands.filter((definition) => !ignoring.includes(definition));

const samples: Readonly<Record<FlagKind, string>> = {
  bool: 'true',
  string: 'json',
  int: '3',
  duration: '3s',
  list: 'a:b',
  map: 'a=b',
  'colon-map': 'a:b',
};

const samplesByName: Readonly<Record<string, string>> = {
  'additional-ipaddress': '10.0.0.1',
  partition: 'default',
  filter: 'Name == a',
  'modify-index': '3',
  'cleanup-dead-servers': 'true',
  'bind-vars': 'name=a',
};

let agent: FakeAgent;
beforeAll(async () => {
  const ok = { status: 200, text: '' };
  agent = await fakeAgent({
    'GET /v1/agent/self': { json: { Config: { NodeName: 'n1' } } },
    'GET /v1/agent/checks': { json: {} },
    'PUT /v1/agent/maintenance': ok,
    'PUT /v1/agent/service/maintenance/web': ok,
    'GET /v1/kv/app/': { json: ['app/a/'] },
  });
});
afterAll(() => agent.close());

describe('the table of commands', () => {
  test('a command that ignores a stray word applies each of its flags after that word', async () => {
    expect(ignoring.map(({ name }) => name)).toEqual(expect.arrayContaining(['maint', 'acl token create', 'keyring']));
    for (const definition of ignoring) {
      for (const [name, { kind }] of Object.entries(definition.flags)) {
        const value = samplesByName[name] ?? samples[kind];
        expect(await parseArguments(definition, [stray, `-${name}`, value]), `${definition.name} -${name}`).toEqual({
          values: parseFlags({ [name]: kind }, [`-${name}=${value}`]).values,
          args: [stray],
          warnings: [expect.stringContaining(`argument 1 after "${definition.name}" is ignored`)],
        });
      }
    }
  });

  test('such a command reads true or false after a boolean flag as its value', async () => {
    for (const definition of ignoring) {
      for (const [name, { kind }] of Object.entries(definition.flags)) {
        if (kind !== 'bool') continue;
        for (const word of ['true', 'false', 'False']) {
          const expected = { values: { [name]: word === 'true' }, args: [], warnings: [] };
          expect(await parseArguments(definition, [`-${name}`, word]), definition.name).toEqual(expected);
        }
      }
    }
  });

  test('such a command rejects an unknown flag only before the stray word, and never prints an ignored word', async () => {
    for (const definition of ignoring) {
      await expect(parseArguments(definition, ['-unknown', stray])).rejects.toThrow(FlagError);
      const { warnings } = await parseArguments(definition, [stray, `-${stray}`, `---${stray}`, `-format=${stray}`]);
      expect(
        warnings.map((text) => /^argument (\d)/.exec(text)?.[1]),
        definition.name,
      ).toEqual(['1', '2', '3', '4']);
      expect(warnings.join()).not.toContain(stray);
    }
  });

  test.each(refusing.map(({ name }) => name))('%s fails for a stray word, before any request', async (name) => {
    const before = agent.requests.length;
    const { exit, stderr } = await agent.run([...name.split(' '), stray]);
    expect(exit).not.toBe(0);
    expect(stderr).toMatch(/Too many arguments|unexpected args|no non-flag arguments|takes no arguments/);
    expect(agent.requests).toHaveLength(before);
  });

  test('every other command gets all words from its first operand on', async () => {
    const others = definitions.filter(
      (one) => !ignoring.includes(one) && !one.allowsTrailingFlags && !one.hasOptionalOperand,
    );
    for (const definition of others) {
      const boolean = Object.keys(definition.flags).find((name) => definition.flags[name]!.kind === 'bool');
      const args = ['false', '-token=x', '-unknown'];
      expect(await parseArguments(definition, boolean === undefined ? args : [`-${boolean}`, ...args])).toEqual({
        values: boolean === undefined ? {} : { [boolean]: true },
        args,
        warnings: [],
      });
    }
  });
});

test.each([
  ['-policy-name a x -policy-name b', { 'policy-name': ['a', 'b'] }, [3]],
  ['-description -local true', { description: '-local' }, [3]],
  ['-description -- x -local', { description: '--', local: true }, [3]],
  ['-local=true false', { local: true }, [2]],
  ['-local false -unknown', { local: false }, [3]],
  ['x -- -local', {}, [1, 3]],
  ['x -expires-ttl soon -local', { local: true }, [1, 2]],
  ['x -service-identity a:b:c -description', {}, [1, 2, 4]],
])('acl token create %s', async (line, values, positions) => {
  const definition = definitions.find(({ name }) => name === 'acl token create')!;
  const parsed = await parseArguments(definition, line.split(' '));
  expect(parsed.values).toEqual(values);
  expect(parsed.warnings.map((text) => Number(/\d+/.exec(text)))).toEqual(positions);
});

test.each([
  ['members', '-status=('],
  ['members', '-filter=('],
  ['config list', '-filter=('],
  ['config delete', '-modify-index=last'],
  ['operator autopilot set-config', '-cleanup-dead-servers=yes'],
  ['acl binding-rule create', '-bind-vars=name'],
  ['acl token update', '-append-service-identity=a:b:c'],
  ['acl token update', '-append-node-identity=a'],
])('%s ignores the invalid flag %s after a stray word, and warns', async (command, flag) => {
  const definition = definitions.find(({ name }) => name === command)!;
  expect(await parseArguments(definition, [stray, flag])).toEqual({
    values: {},
    args: [stray, flag],
    warnings: [expect.stringContaining('belongs to no flag'), expect.stringContaining('has no valid value')],
  });
});

describe('maint', () => {
  test('-service applies after a reason without quotes', async () => {
    const { exit, stderr } = await agent.run('maint -enable -reason disk swap -service web'.split(' '));
    expect(exit).toBe(0);
    expect(stderr).toMatch(/^Warning: argument 4 after "maint" is ignored[^\n]*\n$/);
    const write = agent.requests.findLast(({ method }) => method === 'PUT');
    expect(write?.url).toBe('/v1/agent/service/maintenance/web?enable=true&reason=disk');
  });

  test.each(['-enable web', '-disable web', '-enable true -servce=web', '-enable -service='])(
    '%s says that it has affected the whole node',
    async (line) => {
      const { exit, stdout, stderr } = await agent.run(['maint', ...line.split(' ')]);
      expect({ exit, stdout }).toEqual({ exit: 0, stdout: expect.stringContaining('Node maintenance is now') });
      expect(stderr).toContain('this has affected the whole node. To select one service, use -service=NAME.');
    },
  );

  test('-enable false changes nothing', async () => {
    expect(await agent.run(['maint', '-enable', 'false'])).toEqual({ exit: 0, stdout: '', stderr: '' });
    expect(agent.requests.at(-1)!.url).toBe('/v1/agent/checks');
  });
});

test('kv get -keys -recurse keeps its output, and says how to list all keys', async () => {
  expect(await agent.run(['kv', 'get', '-keys', '-recurse', 'app/'])).toEqual({
    exit: 0,
    stdout: 'app/a/\n',
    stderr: expect.stringContaining("-separator=''"),
  });
  expect((await agent.run(['kv', 'get', '-keys', '-recurse', '-separator=', 'app/'])).stderr).toBe('');
});
