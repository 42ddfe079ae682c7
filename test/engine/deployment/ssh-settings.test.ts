// Deploys and operates an application through restrictive settings of a real SSH server.
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { waitUntil } from '../../helpers/wait.ts';
import { type Release, releaseUnderTest } from '../calls-by-name/releases.ts';
import { skipReason, TwoHosts } from './two-hosts.ts';

const timeout = 600_000;
const [server, client] = ['10.0.0.11', '10.0.0.12'];
const text = String.raw`it's "a" \\ \' !! (text)`;
/** The client's login shell is fish. Each of its further servers has a port, and the settings of the workstation and of sshd. */
const settings = {
  'a jump host, one session and no forwarding': [
    2201,
    `ProxyJump ${server}`,
    '-o MaxSessions=1 -o DisableForwarding=yes',
  ],
  "a key that is restricted to Docker's API": [2202, '', '-o "ForceCommand=docker system dial-stdio"'],
} as const;
const withEncryptedKey = 'export PATH=~/prompting:$PATH SSH_ASKPASS=ask SSH_ASKPASS_REQUIRE=force';

/** Counts the SSH agent and the connections of the command with this scratch directory. */
const countSshProcesses = (directory: string): number =>
  Number(spawnSync('pgrep', ['-cf', `${directory}/(ssh-agent|.* -fN )`]).stdout);

describe.skipIf(skipReason !== undefined)('with fish as the login shell', { timeout }, () => {
  let cluster: TwoHosts;
  let release: Release;

  beforeAll(async () => {
    release = await releaseUnderTest();
    cluster = await TwoHosts.create();
    await cluster.setUp(release);
    // The file is mounted, so it must keep its inode.
    await cluster.hosts[1].sh('users=$(sed "1s|/bin/sh|$(command -v fish)|" ../passwd); echo "$users" >../passwd');
    await cluster.workstation.type(`cp ~/key ~/encrypted; ssh-keygen -qp -N phrase -f ~/encrypted; mkdir ~/prompting
      sed '/BatchMode/d; s|/key"|/encrypted"|' ~/ssh_config >~/prompting/config; cd ~/prompting
      printf '%s\\n' '#!/bin/sh' 'exec /usr/bin/ssh -F ~/prompting/config "$@"' >ssh
      printf '%s\\n' '#!/bin/sh' 'echo "$SSH_AUTH_SOCK" >~/agent-socket; echo phrase' >ask; chmod +x ssh ask`);
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test('a host is upgraded', async () => {
    expect(await cluster.workstation.type(`ssh ${client} status fish-path`)).toMatch(/fish$/);
    expect(await cluster.run(release, `upgrade ${client}`)).toContain('The agents are upgraded');
  });

  test('a killed command lets its session finish, and leaves no connection and no decrypted key', async () => {
    const { workstation, hosts } = cluster;
    // Node.js would close the input of a process that has exited, so the command reads from a named pipe.
    const command = workstation.start(`${withEncryptedKey}
      mkfifo ~/input; exec deploy/cluster.sh cli kv put late - < <(timeout 600 cat ~/input)`);
    await waitUntil('the session', async () => (await hosts[0].sh('ps -eo args')).includes('kv put late'), timeout);
    const directory = dirname(await workstation.type('cat ~/agent-socket'));
    expect(countSshProcesses(directory)).toBe(2);
    command.kill('SIGKILL');
    await waitUntil('the removal of the sockets', () => !existsSync(directory));
    await workstation.type('printf value >~/input');
    await waitUntil('the end of the connection and of the SSH agent', () => countSshProcesses(directory) === 0);
    expect(await workstation.type('deploy/cluster.sh cli kv get late')).toBe('value');
  });

  test('a killed installed command leaves no connection and no decrypted key, although its session has no end', async () => {
    const { workstation, hosts } = cluster;
    // This shell stands for the installed command, which is the script's parent.
    const command = workstation.start(`${withEncryptedKey}
      PORTOLAN_CLI_PROGRAM=portolan deploy/cluster.sh cli monitor >/dev/null; exit`);
    await waitUntil(
      'the session',
      async () => (await hosts[0].sh('ps -eo args')).includes('portolan.cjs monitor'),
      timeout,
    );
    const directory = dirname(await workstation.type('cat ~/agent-socket'));
    expect(countSshProcesses(directory)).toBe(2);
    command.kill('SIGKILL');
    await waitUntil('the end of the connection and of the SSH agent', () => countSshProcesses(directory) === 0);
  });

  test.each(Object.entries(settings))('all commands work with %s', async (_, [port, own, options]) => {
    await cluster.hosts[1].sh(`/usr/sbin/sshd -f "$PWD/../sshd_config" -p ${port} ${options}`);
    const entry = `\nMatch host ${client} exec "test x$TEST_PORT = x${port}"\nPort ${port}\n${own}\n`;
    appendFileSync(join(cluster.workstation.clusterDirectory, '../ssh_config'), entry);
    const run = (command: string): Promise<string> => cluster.run(release, command, `export TEST_PORT=${port};`);
    const name = `port${port}`;
    const common = { image: 'acme/app', pull_policy: 'never', labels: { SERVICE_CHECK_TCP: 'true' } };
    const web = {
      ...common,
      command: 'sh -c "cat /text; echo; exec httpd -f -p 8000"',
      volumes: ['./text:/text:ro'],
      depends_on: ['db'],
    };
    const project = { name, 'x-portolan': { hosts: client }, services: { web, db: { ...common, 'x-hosts': server } } };
    await run(`deploy ${cluster.write(project, { text: 'first' })}`);
    const file = cluster.write(project, { text });
    const output = await run(`deploy ${file}`);
    expect(output).toMatch(/replace without downtime[^]*web connects to db:8000[^]*The deployment is complete/);
    expect(output).not.toMatch(/Warning|mux_client/);
    expect(await run(`logs -p ${name} web`)).toBe(`${client} web-2  | ${text}`);
    expect(await run(`exec -p ${name} web printf %s "$(cat ${join(file, '../text')})"`)).toBe(text);
    expect((await run(`run -f ${file} web cat /text`)).split('\n').at(-1)).toBe(text);
  });
});
