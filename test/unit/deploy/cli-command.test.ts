import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { FakeHosts } from './fake-hosts.ts';

const [server, client, other] = ['10.0.0.11', '10.0.0.14', '10.0.0.15'] as const;
const asAdmin = { CONSUL_HTTP_TOKEN: 'admin.token' };

describe.skipIf(process.platform !== 'linux')('cluster.sh cli on a client agent', { timeout: 60_000 }, () => {
  let fake: FakeHosts;
  beforeEach(() => {
    fake = new FakeHosts();
    fake.addCluster({ [server]: 'server', [client]: 'host', [other]: 'host' });
  });
  afterEach(() => {
    const leaks = fake.calls(/admin\.token/).filter((line) => !/^(10\.0\.0\.11|workstation) /.test(line));
    fake.close();
    if (leaks.length > 0) throw new Error(`A client agent has received admin.token: ${leaks.join('\n')}`);
  });

  const rules = (): readonly string[] => fake.calls(/policy create/).map((line) => line.split('-rules=')[1]!);
  const tokensOf = (command: string): readonly string[] =>
    fake.calls(new RegExp(`^${client} .* portolan ${command}$`)).map((line) => line.split(' ')[1]!);
  const agentRule = (host: string): string => `agent "node-${host}" { policy = "write" }`;

  test.each([
    ['reload', {}, agentRule(client)],
    ['leave', asAdmin, agentRule(client)],
    ['maint -enable', {}, `agent "node-${client}" { policy = "read" } node "node-${client}" { policy = "write" }`],
  ])('%s gets a temporary token for that node, which is deleted afterwards', async (command, variables, expected) => {
    await fake.succeeds(`cli -host=${client} ${command}`, variables);
    expect(tokensOf(command)).toEqual(['temporary-token']);
    expect(rules()).toEqual([expected]);
    expect(fake.calls(/acl token (create .* -expires-ttl=5m|delete -id=temporary-id)$/)).toHaveLength(2);
    expect(fake.has('policy')).toBe(false);
  });

  test('a failed command keeps its exit code, and removes the policy of a killed one too', async () => {
    fake.write(`${client}/failing`, '');
    fake.write('policy/file', '');
    fake.remove('policy/file');
    await fake.fails(`cli -host=${client} reload`, '');
    expect(tokensOf('reload')).toEqual(['temporary-token']);
    expect(fake.has('policy')).toBe(false);
  });

  test.each(['doctor', 'monitor', 'maint -enable -service=web', 'services register -name=web'])(
    '%s gets deploy.token, which does not expire, and needs no server',
    async (command) => {
      fake.write(`${server}/down`, '');
      await fake.succeeds(`cli -host=${client} ${command}`, asAdmin);
      expect(tokensOf(command)).toEqual(['deploy.token']);
    },
  );

  test.each(['postgres://app:s3cret@db:5432/shop', 'app:s3cret', 'password=s3cret'])(
    'doctor gets its flags and %s, but no command line has the password',
    async (operand) => {
      await fake.succeeds(`cli -host=${client} doctor -from=web-1 -format json ${operand}`);
      expect(fake.read('hidden-arguments').split('\x1f')).toEqual([
        'doctor',
        '-from=web-1',
        '-format',
        'json',
        operand,
        '',
      ]);
      expect(fake.calls(/CLI_ARGUMENTS/).map((line) => line.split(' ')[1])).toEqual(['deploy.token']);
      expect(fake.calls(/s3cret/)).toEqual([]);
    },
  );

  test('a command that needs a temporary token says that the servers have no leader', async () => {
    fake.write('quorum', '2');
    await fake.fails(`cli -host=${client} reload`, 'they have no leader');
  });

  describe('the node of the token', () => {
    const moveClient = (): void =>
      fake.write('members', fake.read('members').replace(` ${client}:8301`, ' 10.8.0.14:8301'));

    test.each([
      ['its address', () => {}],
      ['the other hosts, if it is named by another address', moveClient],
    ])('follows from %s, and not from the name that the host reports', async (_, prepare) => {
      prepare();
      fake.write(`${client}/name`, `node-${server}\n`);
      await fake.succeeds(`cli -host=${client} reload`);
      expect(rules()).toEqual([agentRule(client)]);
    });

    test('needs the address in the settings if two members could be the host', async () => {
      moveClient();
      fake.write(`${other}/down`, '');
      await fake.fails(`cli -host=${client} reload`, 'write PORTOLAN_ADVERTISE_ADDR=ADDRESS');
      fake.write(`cluster/${client}.env`, 'PORTOLAN_ADVERTISE_ADDR=10.8.0.14');
      await fake.succeeds(`cli -host=${client} reload`);
      expect(rules()).toEqual([agentRule(client)]);
    });

    test.each([`node-x ${client}:8301 alive server`, `x"{}acl="write"# ${client}:8301 alive client`])(
      'is not the member %s',
      async (member) => {
        fake.write('members', `${member}\n`);
        await fake.fails(`cli -host=${client} reload`, 'do not show which client agent runs');
        expect(rules()).toEqual([]);
      },
    );
  });

  test.each([{}, asAdmin])('a command for the whole cluster gets advice that works, with %j', async (variables) => {
    const output = await fake.fails(`cli -host=${client} kv get key`, 'Run it without -host', variables);
    expect(output).not.toContain('CONSUL_HTTP_TOKEN');
    await fake.succeeds('cli kv get key', variables);
  });

  test('a cluster command uses a server', async () => {
    await fake.succeeds(`cli -host=${client} cluster invite secrets web-1`);
    expect(fake.calls(/ -L /)).toEqual([expect.stringMatching(`${server}$`)]);
  });

  test('another token is passed on, and admin.token is refused as an argument', async () => {
    await fake.succeeds(`cli -host=${client} reload`, { CONSUL_HTTP_TOKEN: 'own' });
    expect(tokensOf('reload')).toEqual(['own']);
    await fake.fails(`cli -host=${client} reload -token=admin.token`, 'must not receive admin.token');
  });

  test('a directory without admin.token names that file, and recognizes the token in the variable', async () => {
    fake.remove('cluster/secrets/admin.token');
    await fake.succeeds(`cli -host=${client} doctor`);
    await fake.fails(`cli -host=${client} reload`, 'secrets/admin.token, which does not exist');
    await fake.succeeds(`cli -host=${client} reload`, asAdmin);
    expect(tokensOf('reload')).toEqual(['deploy.token', 'temporary-token']);
  });
});
