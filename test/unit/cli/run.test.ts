// Tests command dispatch, help, invalid flags and exit codes.
import { describe, expect, test } from 'vitest';
import { commands as allCommands, completionNodes, findCommand } from '../../../src/cli/command-table.ts';
import { agentFlags, FlagError } from '../../../src/base/config/index.ts';
import { run, testDependencies } from '../../helpers/components/cli.ts';

describe('help', () => {
  test.each([['-h'], ['-help'], ['--help']])('%s prints the list of commands on stdout', async (flag) => {
    const { exit, stdout, stderr } = await run([flag]);
    expect({ exit, stderr }).toEqual({ exit: 0, stderr: '' });
    expect(stdout).toMatch(/^Usage: portolan \[--version\] \[--help\] <command> \[<args>\]\n/);
    for (const name of ['agent', 'kv', 'catalog', 'members', 'registrator', 'doctor', 'health']) {
      expect(stdout).toMatch(new RegExp(`^    ${name} `, 'm'));
    }
  });

  test('the help for a group lists its commands', async () => {
    const { exit, stdout } = await run(['kv', '-h']);
    expect(exit).toBe(0);
    expect(stdout).toMatch(/^Usage: portolan kv <subcommand> \[options\] \[args\]\n/);
    expect([...stdout.matchAll(/^ {4}(\w+) /gm)].map(([, name]) => name)).toEqual([
      'delete',
      'export',
      'get',
      'import',
      'put',
    ]);
  });

  test.each([[''], ['ps'], ['agent'], ['kv'], ['kv get']])('"help %s" prints the same as -h', async (name) => {
    const words = name.split(' ').filter(Boolean);
    expect(await run(['help', ...words])).toEqual({ ...(await run([...words, '-h'])), exit: 0 });
  });

  test.each([
    ['help membres', 127, 'members'],
    ['services list', 1, 'catalog services'],
    ['logs', 127, 'app logs'],
    ['app down', 1, 'app remove'],
    ['app restart web', 1, 'app rollout --force-recreate FILE SERVICE'],
  ])('"%s" exits with %i and suggests "%s"', async (line, code, suggested) => {
    const { exit, stderr } = await run(line.split(' '));
    expect(exit).toBe(code);
    expect(stderr).toContain(`Did you mean "portolan ${suggested}"?`);
  });

  test('every description paragraph in the help ends with a period', () => {
    const paragraphs = allCommands.flatMap(({ documentation }) => documentation.description);
    expect(paragraphs.filter((text) => !text.endsWith('.'))).toEqual([]);
  });

  test('the help is printed for -h at any position before --', async () => {
    expect((await run(['kv', 'put', 'key', 'value', '-h'])).stdout).toMatch(/^Usage: portolan kv put /);
    expect((await run(['kv', 'get', '--', '-h', 'x'])).stderr).toBe('Error! Too many arguments (expected 1, got 2)\n');
  });

  test("the help lists the command's flags and fits in 80 columns", async () => {
    const { stdout } = await run(['kv', 'get', '-h']);
    for (const flag of ['http-addr', 'token-file', 'datacenter', 'stale', 'recurse', 'separator']) {
      expect(stdout).toMatch(new RegExp(`^  -${flag}\\b`, 'm'));
    }
    expect(Math.max(...stdout.split('\n').map((line) => line.length))).toBeLessThanOrEqual(80);
  });
});

test.each(['deployment-lock', 'deployment-plan', 'deployment-probe', 'deployment-redact', 'deployment-verdict'])(
  'the internal command %s has help, but is not listed, completed or suggested',
  async (name) => {
    expect((await run([name, '-help'])).stdout).toMatch(new RegExp(`^Usage: portolan ${name}\\s`));
    const { stderr } = await run([name.slice(0, -1)]);
    expect(stderr).toMatch(/Available commands are:\n +deploy .*\n +app .*\n +host /);
    expect(stderr).not.toContain(name);
    expect(JSON.stringify(completionNodes())).not.toContain(name);
  },
);

describe('the example in the help', () => {
  const commands = completionNodes().flatMap(({ name }) => {
    const found = findCommand(name.split(' '));
    return found.kind === 'command' ? [found.command] : [];
  });

  test.each(commands.map(({ name, help, flags }) => ({ name, help, flags })))(
    'the example for $name uses that command and valid flags',
    ({ name, help, flags }) => {
      const [, line = ''] = /^Example:\n\n {2}portolan (.*)$/m.exec(help) ?? [];
      const found = findCommand(line.split(' '));
      expect(found.kind === 'command' && found.command.name).toBe(name);
      const known = flags.map((flag) => flag.name);
      for (const [, flag] of line.matchAll(/ -(-?[a-z][\w-]*)/g)) expect(known).toContain(flag);
    },
  );

  test("the example comes first, followed by the command's flags and then the connection flags", async () => {
    const { stdout } = await run(['members', '-h']);
    expect(stdout.indexOf('  -wan')).toBeLessThan(stdout.indexOf('  -http-addr'));
    expect(stdout.indexOf('Example:')).toBeLessThan(stdout.indexOf('Options:'));
  });
});

describe('an invalid command line', () => {
  test.each([
    [['members', '-frob'], 'flag provided but not defined: -frob'],
    [['members', '-wan=maybe'], 'invalid boolean value "maybe" for -wan'],
    [['members', '-status'], 'flag needs an argument: -status'],
    [['catalog', 'nodes', '-node-meta=x'], 'invalid value "x" for flag -node-meta'],
  ])("the invalid command line %j prints Go's message and the usage, and exits with code 1", async (argv, message) => {
    const { exit, stdout, stderr } = await run(argv);
    expect({ exit, stdout }).toEqual({ exit: 1, stdout: '' });
    expect(stderr.split('\n')[0]).toContain(message);
    expect(stderr).toContain('\nUsage:\n');
  });

  test('an unknown address scheme causes an error message', async () => {
    expect(await run(['members', '-http-addr=ftp://x'])).toEqual({
      exit: 1,
      stdout: '',
      stderr: 'Error connecting to Consul agent: Unknown protocol scheme: ftp\n',
    });
  });
});

describe('agent', () => {
  test('the agent command receives its arguments unchanged and determines the exit code', async () => {
    const seen: (readonly string[])[] = [];
    const runAgent = async (argv: readonly string[]): Promise<number> => {
      seen.push(argv);
      return 3;
    };
    const { exit } = await run(['agent', '-dev', '-node', 'n'], { dependencies: { ...testDependencies, runAgent } });
    expect({ exit, seen }).toEqual({ exit: 3, seen: [['-dev', '-node', 'n']] });
  });

  test('the help of the agent command lists every flag', async () => {
    const { exit, stdout } = await run(['agent', '-dev', '-h']);
    expect(exit).toBe(0);
    const names = [...stdout.matchAll(/^ {2}-([\w-]+)/gm)].map(([, name = '']) => name);
    expect([...names].sort()).toEqual(Object.keys(agentFlags).sort());
    // The flags that a new user needs to start an agent are listed first.
    expect(names.slice(0, 2)).toEqual(['dev', 'data-dir']);
  });

  test('the agent command prints the usage for invalid flags', async () => {
    const runAgent = async (): Promise<number> => {
      throw new FlagError('flag provided but not defined: -frob');
    };
    const { exit, stderr } = await run(['agent', '-frob'], { dependencies: { ...testDependencies, runAgent } });
    expect(exit).toBe(1);
    expect(stderr).toMatch(/^flag provided but not defined: -frob\nUsage:\n {2}portolan agent \[options\]\n/);
  });
});

test('version prints the revision when it is known', async () => {
  const dependencies = { ...testDependencies, version: { version: '1.2.3', revision: 'abcdef12', consul: '1.8.7' } };
  expect((await run(['version'], { dependencies })).stdout.split('\n').slice(0, 3)).toEqual([
    'Portolan v1.2.3',
    'Revision abcdef12',
    'Consul-compatible 1.8.7',
  ]);
});
