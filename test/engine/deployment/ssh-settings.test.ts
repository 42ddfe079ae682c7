// Deploys and operates an application through restrictive settings of a real SSH server.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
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

describe.skipIf(skipReason !== undefined)('with fish as the login shell', { timeout }, () => {
  let cluster: TwoHosts;
  let release: Release;

  beforeAll(async () => {
    release = await releaseUnderTest();
    cluster = await TwoHosts.create();
    await cluster.setUp(release);
    // The file is mounted, so it must keep its inode.
    await cluster.hosts[1].sh('users=$(sed "1s|/bin/sh|$(command -v fish)|" ../passwd); echo "$users" >../passwd');
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test('a host is upgraded', async () => {
    expect(await cluster.workstation.type(`ssh ${client} status fish-path`)).toMatch(/fish$/);
    expect(await cluster.run(release, `upgrade ${client}`)).toContain('The agents are upgraded');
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
    await run(`deploy --strict ${cluster.write(project, { text: 'first' })}`);
    const file = cluster.write(project, { text });
    const output = await run(`deploy --strict ${file}`);
    expect(output).toMatch(/replace without downtime[^]*web connects to db:8000[^]*The deployment is complete/);
    expect(output).not.toMatch(/Warning|mux_client/);
    expect(await run(`logs -p ${name} web`)).toBe(`${client} web-2  | ${text}`);
    expect(await run(`exec -p ${name} web printf %s "$(cat ${join(file, '../text')})"`)).toBe(text);
    expect((await run(`run -f ${file} web cat /text`)).split('\n').at(-1)).toBe(text);
  });
});
