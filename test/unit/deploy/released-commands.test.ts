// Guards the compatibility promise for deploy/cluster.sh.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { FakeHosts } from './fake-hosts.ts';
import { ciCommands, cliCommands, hostCommands, type ReleasedCommand, releasedSettings } from './released-commands.ts';

const secrets = { '10.0.0.11': 'server', '10.0.0.12': 'server', '10.0.0.13': 'server', '10.0.0.14': 'host' } as const;

describe.skipIf(process.platform !== 'linux')('the released commands of cluster.sh', { timeout: 180_000 }, () => {
  let fake: FakeHosts;
  beforeEach(() => {
    fake = new FakeHosts();
    fake.addCluster(secrets);
  });
  afterEach(() => fake.close());

  async function expectToWork({ command, variables, call }: ReleasedCommand): Promise<void> {
    fake.write('calls', '');
    const { code, output } = await fake.run(command, variables);
    expect(code, `${command}\n${output}`).toBe(0);
    expect(fake.read('calls').split('\n'), command).toContainEqual(expect.stringMatching(call));
    expect(fake.calls(/^10\.0\.0\.14 .*admin\.token/), command).toEqual([]);
  }

  test.each(Object.entries(releasedSettings))('manage the hosts that %s has installed', async (_, settingsOf) => {
    for (const host of Object.keys(secrets)) fake.write(`${host}/home/agent/.env`, settingsOf(host));
    for (const host of ['10.0.0.15', '10.0.0.16']) fake.addHost(host);
    fake.write('cluster/secrets/web-1.secret', 'web-1.secret\n');
    fake.write('workstation/images/old', 'id-old\n');
    for (const command of hostCommands) await expectToWork(command);
    expect(fake.read('10.0.0.12/home/agent/.env').trim()).toBe(settingsOf('10.0.0.12').trim());
    expect(fake.read('cluster/hosts')).toBe('10.0.0.12 server\n10.0.0.15 server\n10.0.0.16 web-1\n');
  });

  test.each(cliCommands)('$command', expectToWork);

  test.each(ciCommands)('$command in a CI job', async (command) => {
    fake.remove('cluster/secrets');
    fake.write('cluster/secrets/deploy.token', 'deploy.token\n');
    await expectToWork(command);
  });
});
