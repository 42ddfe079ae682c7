// Follows the guide to an application's data on two real hosts. Each case builds on the earlier ones.
import { execFileSync } from 'node:child_process';
import { dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commandsOf } from '../../helpers/markers/output.ts';
import { type Release, releaseUnderTest } from '../calls-by-name/releases.ts';
import { pollCommand } from '../support/poll-command.ts';
import { skipReason, TwoHosts } from './two-hosts.ts';

const timeout = 600_000;
const [server, client] = ['10.0.0.11', '10.0.0.12'];
const db = {
  image: 'acme/app',
  pull_policy: 'never',
  restart: 'unless-stopped',
  user: '1234',
  labels: { SERVICE_CHECK_TCP: 'true' },
  volumes: ['./data:/data', './state:/state', './db.conf:/db.conf'],
};

describe.skipIf(skipReason !== undefined)('a writable relative path', { timeout }, () => {
  let cluster: TwoHosts;
  let release: Release;
  let directory: string;
  const type = (commands: string): Promise<string> =>
    cluster.workstation.paste(`exec 2>&1; cd ${directory}
      portolan() { ${process.execPath} ${release.directory}/dist/portolan.js "$@"; }
      ${commands}`);
  const rows = (): Promise<string> => type('portolan app exec db cat /data/rows');

  /** The guide moves its database from the host .13 to .12. */
  async function fromGuide(heading: string, block = 0): Promise<void> {
    const text = cluster.workstation.printedCommandsOf('optional/deploy.md', heading, block);
    const host = cluster.hosts[text.includes('10.0.0.13') ? 1 : 0];
    const root = await host.docker('info', '--format={{.DockerRootDir}}');
    await type(text.replaceAll(/10\.0\.0\.1[23]/g, host.address).replace('/var/lib/docker', root));
  }

  beforeAll(async () => {
    release = await releaseUnderTest();
    cluster = await TwoHosts.create();
    await cluster.setUp(release);
    directory = dirname(
      cluster.write({ name: 'shop', 'x-portolan': { hosts: client }, services: { db } }, { 'db.conf': 'x' }),
    );
    await type('git init -q; git add -A; git -c user.name=Test -c user.email=test@example.org commit -qm First');
  }, timeout);

  afterAll(() => cluster?.close(), timeout);

  test('with local content is refused, and the printed command takes that content along', async () => {
    await type('mkdir data; echo first >data/rows; install -m 600 /dev/null state');
    execFileSync('chown', ['-R', '1234', 'data', 'state'], { cwd: directory });
    const refusal = await type('! portolan deploy');
    const upload = commandsOf(refusal)[0]!;
    await type(upload);
    expect(await type('portolan deploy')).toContain('a read-only copy, because Git tracks it');
    await type(`portolan app exec db sh -ec 'echo second >>/data/rows; echo >/state; : >/state'`);
    // A user may paste the command again by mistake.
    expect(await type(`! { ${upload}; }`)).toContain('The new place has files.');
    expect(await rows()).toBe('first\nsecond');
  });

  test('is the same for another checkout with another umask', async () => {
    expect(await type('umask 077; git clone -q . ../other; cd ../other; portolan deploy')).toContain(
      'Everything is up to date',
    );
  });

  test('survives "remove", a prune and a power cut, and keeps its host from being left or retired', async () => {
    const host = cluster.hosts[1];
    await type('portolan app remove');
    await host.sh('docker system prune -f --volumes; docker volume prune -af');
    await host.cutPower();
    await host.boot();
    await pollCommand(
      'the agent',
      () => type(`portolan host cli -host=${client} doctor`).catch(() => false as const),
      timeout,
    );
    await expect(type(`portolan host retire ${client}`)).rejects.toThrow('portolan-data/shop of the project shop');
    await expect(type(`portolan app rollout compose.yaml db ${server}`)).rejects.toThrow(
      `separate from that on ${client}`,
    );
    await type('portolan deploy');
    expect(await rows()).toBe('first\nsecond');
  });

  test('moves to another host as the guide describes', async () => {
    await fromGuide('Back up data');
    await fromGuide('Restore data');
    await type(`sed -i s/${client}/${server}/ compose.yaml`);
    await fromGuide('Move data');
    await fromGuide('Move data', 1);
    expect(await rows()).toBe('first\nsecond');
    expect(await type(`portolan host retire ${client}`)).toContain('is no longer part of the cluster');
  });
});
