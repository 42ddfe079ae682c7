// Tests how user actions on containers affect the catalog and `portolan registrator explain`, on a real engine.
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { waitUntil } from '../../helpers/wait.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { hostName, RegistratorFixture, type ObservedCheck } from '../support/registrator-fixture.ts';

const skip = engineSkipReason({ own: true }) !== undefined;

interface Container {
  readonly id: string;
  readonly name: string;
}

describe.skipIf(skip)('user actions', () => {
  let fixture: RegistratorFixture;

  beforeAll(async () => {
    fixture = await RegistratorFixture.start({ http: 21_570, dns: 21_670 });
    for (const network of ['n1', 'n2']) await fixture.engine.docker('network', 'create', network);
  });

  afterEach(async () => {
    await waitUntil('all containers gone', async () => (await fixture.engine.api.removeContainers()) === 0);
    await waitUntil(
      () => `no service left behind\n${fixture.agent.log.slice(-3000)}`,
      async () => Object.keys((await fixture.agent.get('/v1/agent/services')).json as object).length === 0,
    );
  });

  afterAll(async () => {
    await fixture?.close();
  });

  const docker = (...args: string[]): Promise<string> => fixture.engine.docker(...args);

  /** Waits until the agent has processed all earlier events, by starting a container and waiting for its service. */
  async function waitForEarlierEvents(): Promise<void> {
    const later = await fixture.run('fence', '-P', 'acme/one');
    await fixture.instances(later, 1);
    await docker('rm', '-f', later.id);
    await fixture.instances(later, 0);
  }

  /** Returns the agent's registration and deregistration log entries for one container, in order. */
  function loggedWrites({ name }: Container): readonly string[] {
    const line = new RegExp(`((?:de)?registered): service=(\\S+)(?: .*)? container=${name}$`);
    return fixture.agent.log.split('\n').flatMap((text) => line.exec(text)?.slice(1, 3).join(' ') ?? []);
  }

  function checkOf(serviceId: string, what: string, good: (check: ObservedCheck) => boolean): Promise<ObservedCheck> {
    return waitUntil(
      () => `${what}\n${fixture.agent.log.slice(-3000)}`,
      async () => (await fixture.checks(serviceId)).find(good),
    );
  }

  test('a created container is not registered until it starts', async () => {
    const id = await docker('create', '--name', 'waiting', '-p', '8100:80', 'acme/one');
    const container = { id, name: 'waiting' };
    await waitForEarlierEvents();
    expect(await fixture.services(container)).toEqual([]);
    const [explained] = await fixture.explain('waiting');
    expect(explained).toMatchObject({ state: 'created', services: [] });
    expect(explained!.skipped[0]!.reason).toContain('the container has not been started');
    await docker('start', id);
    expect(await fixture.instances(container, 1)).toMatchObject([{ id: '80', port: 8100 }]);
  });

  test('after a rename, the new ID is registered before the old one is removed', async () => {
    const before = await fixture.run('before', '-p', '8101:80', 'acme/one');
    await fixture.instances(before, 1);
    await docker('rename', 'before', 'after');
    const after = { id: before.id, name: 'after' };
    const [service] = await fixture.settled(
      () => fixture.services(after),
      (found) => found.length === 1 && found[0]!.id === '80',
    );
    expect(service).toMatchObject({ id: '80', name: 'one', port: 8101 });
    // Poll the log, because its output may arrive slightly later than the HTTP response.
    const log = await fixture.settled(
      () => Promise.resolve(loggedWrites(after)),
      ({ length }) => length === 2,
    );
    expect(log).toEqual([`registered ${hostName}:after:80`, `deregistered ${hostName}:before:80`]);
  });

  test('stop removes the service, and start registers it with its new random port', async () => {
    const container = await fixture.run('stopper', '-P', 'acme/one');
    await fixture.instances(container, 1);
    await docker('stop', '-t', '0', container.id);
    await fixture.instances(container, 0);
    await waitUntil('the service to be removed from DNS', async () => (await fixture.inDns('one')).length === 0);
    await docker('start', container.id);
    const [service] = await fixture.instances(container, 1);
    expect(`${service!.port}`).toBe((await docker('port', 'stopper', '80/tcp')).split('\n')[0]!.split(':')[1]);
  });

  test("after a restart, the service has the container's current port", async () => {
    const container = await fixture.run('restarter', '-P', 'acme/one');
    await fixture.instances(container, 1);
    await docker('restart', '-t', '0', container.id);
    const port = Number((await docker('port', 'restarter', '80/tcp')).split('\n')[0]!.split(':')[1]);
    const found = await fixture.settled(
      () => fixture.services(container),
      (services) => services.length === 1 && services[0]!.port === port,
    );
    expect(found).toMatchObject([{ id: '80', port }]);
  });

  test('kill -s HUP does not affect the service', async () => {
    const container = await fixture.run('reloader', '-p', '8102:80', 'acme/plain');
    await fixture.instances(container, 1);
    await docker('kill', '-s', 'HUP', container.id);
    await waitForEarlierEvents();
    expect(await fixture.services(container)).toHaveLength(1);
    expect(loggedWrites(container)).toEqual([`registered ${hostName}:reloader:80`]);
  });

  test('rm -f removes the service', async () => {
    const container = await fixture.run('removed', '-p', '8103:80', 'acme/one');
    await fixture.instances(container, 1);
    await docker('rm', '-f', container.id);
    await fixture.instances(container, 0);
  });

  test('a new container that immediately reuses a name takes over the service ID', async () => {
    const first = await fixture.run('twin', '-p', '8104:80', 'acme/one');
    await fixture.instances(first, 1);
    await docker('rm', '-f', first.id);
    const second = await fixture.run('twin', '-p', '8105:80', 'acme/one');
    expect(await fixture.instances(second, 1)).toMatchObject([{ id: '80', port: 8105 }]);
    expect(await fixture.services(first)).toEqual([]);
  });

  test('a container with --rm that exits with code 3 is deregistered in the deregistration mode "always"', async () => {
    const waits = 'while [ ! -e /tmp/go ]; do sleep 0.1; done; exit 3';
    const container = await fixture.run('crasher', '--rm', '-p', '8106:80', 'acme/one', 'sh', '-c', waits);
    await fixture.instances(container, 1);
    await docker('exec', '-d', container.id, 'touch', '/tmp/go');
    await fixture.instances(container, 0);
  });

  test('a container that runs out of memory is deregistered, and the cause is logged', async () => {
    const grows = 'while [ ! -e /tmp/go ]; do sleep 0.1; done; x=a; while true; do x=$x$x; done';
    const container = await fixture.run('eater', '-m', '16m', '-p', '8107:80', 'acme/one', 'sh', '-c', grows);
    await fixture.instances(container, 1);
    await docker('exec', '-d', container.id, 'touch', '/tmp/go');
    await fixture.instances(container, 0);
    // The engine records the exit and its cause in separate events.
    const state = await fixture.settled(
      () => docker('inspect', '-f', '{{.State.OOMKilled}} {{.State.ExitCode}}', container.id),
      (found) => found === 'true 137',
    );
    expect(state).toBe('true 137');
    await waitUntil('the out-of-memory log line', () => /ran out of memory: container=eater/.test(fixture.agent.log));
  });

  test('the service is critical while the container is paused and recovers on unpause', async () => {
    const container = await fixture.run('frozen', '-p', '8108:80', 'acme/one');
    await fixture.instances(container, 1);
    await docker('pause', container.id);
    const id = `${hostName}:frozen:80`;
    const check = await checkOf(id, 'the pause to be noticed', ({ output }) => output === 'the container is paused');
    expect(check.status).toBe('critical');
    expect(
      await fixture.settled(
        () => fixture.inDns('one'),
        (found) => found.length === 0,
      ),
    ).toEqual([]);
    await docker('unpause', container.id);
    expect(
      await fixture.settled(
        () => fixture.checks(id),
        (checks) => checks.length === 0,
      ),
    ).toEqual([]);
    expect(
      await fixture.settled(
        () => fixture.inDns('one'),
        (found) => found.length === 1,
      ),
    ).toHaveLength(1);
    expect(await fixture.services(container)).toHaveLength(1);
  });

  test('network connect and disconnect update the address', async () => {
    const container = await fixture.run(
      'traveller',
      '--network=n1',
      '--label=SERVICE_INTERNAL=true',
      '--label=SERVICE_NETWORK=n2',
      'acme/one',
    );
    const on = async (network: string): Promise<void> => {
      const template = `{{(index .NetworkSettings.Networks "${network}").IPAddress}}`;
      const address = await docker('inspect', '-f', template, container.id);
      const found = await fixture.settled(
        () => fixture.services(container),
        (services) => services[0]?.address === address,
      );
      expect(found).toMatchObject([{ id: '80', address, port: 80 }]);
    };
    await on('n1');
    await docker('network', 'connect', 'n2', container.id);
    await on('n2');
    await docker('network', 'disconnect', 'n2', container.id);
    await on('n1');
  });

  test('a restart-policy loop keeps one critical service instead of adding and removing it', async () => {
    const container = await fixture.run(
      'looper',
      '--restart=always',
      '-p',
      '8109:80',
      'acme/one',
      'sh',
      '-c',
      'exit 3',
    );
    const id = `${hostName}:looper:80`;
    const check = await checkOf(id, 'the loop to be noticed', ({ output }) => output.includes('restart loop'));
    expect(check).toMatchObject({ status: 'critical' });
    expect(check.output).toContain('last exit code 3');
    const restartCount = async (): Promise<number> => (await fixture.engine.api.inspect(container.id)).RestartCount;
    const seen = await restartCount();
    const before = loggedWrites(container).filter((entry) => entry.startsWith('deregistered')).length;
    await waitUntil('two more restarts', async () => {
      expect(await fixture.services(container)).toHaveLength(1);
      return (await restartCount()) >= seen + 2;
    });
    expect(loggedWrites(container).filter((entry) => entry.startsWith('deregistered'))).toHaveLength(before);
  });

  test('a Compose-style recreation replaces the service without leftovers', async () => {
    const old = await fixture.run('web', '-p', '8110:80', 'acme/one');
    await fixture.instances(old, 1);
    const id = await docker('create', '--name', 'deadbeef_web', '-p', '8110:80', 'acme/one');
    await docker('stop', '-t', '0', old.id);
    await docker('rm', old.id);
    await docker('rename', 'deadbeef_web', 'web');
    await docker('start', id);
    expect(await fixture.instances({ id, name: 'web' }, 1)).toMatchObject([{ id: '80', port: 8110 }]);
    expect(Object.keys((await fixture.agent.get('/v1/agent/services')).json as object)).toEqual([`${hostName}:web:80`]);
  });

  test('stopping a network owner deregisters the containers that share its network', async () => {
    const owner = await fixture.run('owner', '-p', '8111:80', 'acme/plain');
    const guest = await fixture.run('guest', '--network', 'container:owner', 'acme/one');
    await fixture.instances(guest, 1);
    await docker('stop', '-t', '0', owner.id);
    await fixture.instances(owner, 0);
    await fixture.instances(guest, 0);
    const [explained] = await fixture.explain('guest');
    expect(explained!.skipped[0]!.reason).toContain('is not running');
    await docker('start', owner.id);
    // The guest container shares the owner's network. It must stay unregistered after the owner starts again, because
    // it remains in the old network namespace until it is restarted too.
    await waitUntil('the lost network in the explanation', async () => {
      const [guestNow] = await fixture.explain('guest');
      return guestNow!.skipped[0]?.reason.includes('lost its network') === true;
    });
    await fixture.instances(guest, 0);
    await docker('restart', '-t', '0', guest.id);
    await fixture.instances(guest, 1);
  });

  test('if two containers request the same service ID, a warning is logged, and the second gets the ID when the first is removed', async () => {
    const first = await fixture.run('holder', '-p', '8112:80', '-l', 'SERVICE_ID=one-id', 'acme/one');
    await fixture.instances(first, 1);
    const second = await fixture.run('claimant', '-p', '8113:80', '-l', 'SERVICE_ID=one-id', 'acme/one');
    await waitUntil('the warning', () => fixture.agent.log.includes('one-id is already used by container holder'));
    expect(await fixture.services(second)).toEqual([]);
    await docker('rm', '-f', first.id);
    expect(await fixture.instances(second, 1)).toMatchObject([{ id: 'one-id', port: 8113 }]);
  });

  describe('portolan registrator explain', () => {
    test('explain shows each value of a registered container and its source', async () => {
      await fixture.run('shown', '-p', '8114:80', '-e', 'SERVICE_NAME=shop', '-l', 'SERVICE_TAGS=a', 'acme/one');
      const [explained] = await fixture.explain('shown');
      expect(explained).toMatchObject({ name: 'shown', state: 'running', skipped: [], notes: [] });
      const { hostAddress } = fixture.engine;
      expect(explained!.services).toMatchObject([
        { id: `${hostName}:shown:80`, name: 'shop', address: hostAddress, port: 8114, tags: ['a'] },
      ]);
      const because = new Map(explained!.services[0]!.decisions.map((each) => [each.what, each.because]));
      expect(because.get('name')).toBe('env SERVICE_NAME');
      expect(because.get('tags')).toBe('label SERVICE_TAGS');
      expect(because.get('address')).toContain('advertised address');
      expect(because.get('port')).toBe('published by Docker');
      const text = await fixture.explainText('shown');
      expect(text).toMatch(/^shown \([0-9a-f]{12}, image acme\/one, running\)$/m);
      expect(text).toMatch(/^ {2}port 80\/tcp -> service shop$/m);
      expect(text).toMatch(/^ {4}name +shop +env SERVICE_NAME$/m);
    });

    test('explain shows why a container is skipped and what to set', async () => {
      await fixture.run('hidden', 'acme/one');
      const [explained] = await fixture.explain('hidden');
      expect(explained).toMatchObject({
        services: [],
        skipped: [{ port: '80/tcp', reason: 'not published on the host' }],
      });
      expect(await fixture.explainText('hidden')).toMatch(
        /port 80\/tcp not registered: not published on the host\n +hint: publish it with -p or -P, or set SERVICE_INTERNAL=true/,
      );
      // Verify that the suggested setting works.
      await docker('rm', '-f', 'hidden');
      const fixed = await fixture.run('heeded', '-l', 'SERVICE_INTERNAL=true', 'acme/one');
      await fixture.instances(fixed, 1);
    });

    test('explain reports that a script check does not run while script checks are disabled', async () => {
      await fixture.run('scripted', '-p', '8115:80', '-e', 'SERVICE_CHECK_SCRIPT=true', 'acme/one');
      const [explained] = await fixture.explain('-script-checks=false', 'scripted');
      expect(explained!.services).toHaveLength(1);
      expect(explained!.notes.join()).toContain(
        'SERVICE_CHECK_SCRIPT: the check does not run because script checks are disabled',
      );
    });

    test('explain accepts the same flags as the registrator', async () => {
      await fixture.run('flagged', '-p', '8116:80', 'acme/one');
      const [internal] = await fixture.explain('-internal', 'flagged');
      const address = await docker('inspect', '-f', '{{.NetworkSettings.Networks.bridge.IPAddress}}', 'flagged');
      expect(internal!.services).toMatchObject([{ address, port: 80 }]);
      const [ip] = await fixture.explain('-ip=192.0.2.1', '-tags=x,{{.Name}}', 'flagged');
      expect(ip!.services).toMatchObject([{ address: '192.0.2.1', port: 8116, tags: ['x', '/flagged'] }]);
      const [explicit] = await fixture.explain('-explicit', 'flagged');
      expect(explicit!.skipped).toMatchObject([{ reason: '-explicit is enabled and no service name is set' }]);
    });
  });
});

describe.skipIf(skip)('swarm', { timeout: 180_000 }, () => {
  test('host-mode tasks and overlay containers use the host address, and ingress tasks use the routing mesh port', async () => {
    const fixture = await RegistratorFixture.start({ http: 21_575, dns: 21_675 });
    try {
      const { docker, hostAddress } = {
        docker: fixture.engine.docker.bind(fixture.engine),
        hostAddress: fixture.engine.hostAddress,
      };
      await docker('swarm', 'init', '--advertise-addr', hostAddress);
      await docker('network', 'create', '-d', 'overlay', '--attachable', 'over');
      const create = ['service', 'create', '-d', '--no-resolve-image'];
      await docker(...create, '--name', 'inhost', '-p', 'mode=host,published=8201,target=80', 'acme/one');
      await docker(...create, '--name', 'ingress', '-p', '8202:80', 'acme/one');
      const task = (service: string): Promise<Container> =>
        waitUntil(`a task of ${service}`, async () => {
          const filter = `label=com.docker.swarm.service.name=${service}`;
          const [id, name] = (await docker('ps', '--no-trunc', '-f', filter, '--format', '{{.ID}} {{.Names}}')).split(
            ' ',
          );
          return id !== undefined && id !== '' && { id, name: name! };
        });
      const overlay = await fixture.run('attached', '--network', 'over', '-p', '8203:80', 'acme/one');
      expect(await fixture.instances(overlay, 1)).toMatchObject([{ address: hostAddress, port: 8203 }]);
      expect(await fixture.instances(await task('inhost'), 1)).toMatchObject([
        { id: '80', name: 'inhost', address: hostAddress, port: 8201 },
      ]);
      expect(await fixture.instances(await task('ingress'), 1)).toMatchObject([
        { id: '80', name: 'ingress', address: hostAddress, port: 8202 },
      ]);
    } finally {
      await fixture.close();
    }
  });
});
