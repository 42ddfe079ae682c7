// Tests the shipped ECS files on an isolated, simulated container instance. The tests run the user data script and
// start the task definitions as the ECS agent would. AWS is simulated. The Docker engine, its bridge network, the
// Consul server and the IP hop limit of metadata responses are real.
// @schedule light
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { waitUntil } from '../helpers/wait.ts';
import { InstanceSystem } from './ecs/support/instance-system.ts';
import { BuildEngine, buildSkipReason } from '../helpers/engine/images/base-images.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import {
  EcsInstance,
  instanceAddress,
  instanceName,
  joinString,
  serverAddress,
  taskArguments,
} from './ecs/support/ecs-instance.ts';
import { pollCommand } from './support/poll-command.ts';
import { realConsul } from '../helpers/engine/images/program-image.ts';

const noEngine = engineSkipReason({ own: true }) ?? (await buildSkipReason());
const consul = noEngine === undefined ? await realConsul() : { reason: noEngine };
/** Shortens the retry interval, so that a test can observe the second attempt. */
const retrySoon = '-retry-interval=1s';

/** The timeout of each test and of the setup on a busy machine, in ms. */
const limitMs = 240_000;

describe.skipIf('reason' in consul)('on an ECS instance', { timeout: limitMs }, () => {
  let system: InstanceSystem;
  let build: BuildEngine;
  let instance: EcsInstance;

  beforeAll(async () => {
    if ('reason' in consul) throw new Error(consul.reason);
    system = await InstanceSystem.start();
    build = await BuildEngine.start({ mountNamespace: system.mountNamespace, agentImage: 'cached' });
    instance = await EcsInstance.start(build, system, consul.binary);
  }, limitMs);

  afterAll(async () => {
    await instance?.close();
    await build?.engine.close();
    system?.close();
  });

  afterEach(async () => {
    await build.engine.docker('stop', 'portolan').catch(() => undefined);
    await build.engine.api.removeContainers();
    await build.engine.docker('volume', 'rm', 'portolan').catch(() => undefined);
    await instance.setHopLimit(2);
  });

  const log = (): Promise<string> => build.engine.api.logs('portolan');

  /** Waits until the Consul server lists the agent with this name at the instance's address. */
  async function waitForJoin(name: string): Promise<void> {
    let last = '';
    await waitUntil(
      () => `${name} among the server's members\n${last}`,
      async () => {
        const members = await instance.members();
        last = `${JSON.stringify(members)}\n${await log()}`;
        const member = members[name];
        return member?.status === 'alive' && member.address === `${instanceAddress}:8301`;
      },
    );
  }

  async function waitForLog(text: string | RegExp): Promise<string> {
    let last = '';
    await waitUntil(
      () => `the agent to log ${text}\n${last}`,
      async () => {
        last = await log();
        return typeof text === 'string' ? last.includes(text) : text.test(last);
      },
    );
    return last;
  }

  /** Verifies that a container with a published port appears in the server's catalog at the instance's address. */
  async function expectRegistration(): Promise<void> {
    await build.engine.run('--name', 'web', '-p', '8080:80', 'acme/one');
    await waitUntil('the service in the catalog of the server', async () => {
      const found = (await instance.server('/v1/health/service/one?passing')) as readonly {
        readonly Service: { readonly Address: string; readonly Port: number };
      }[];
      return found.some(({ Service }) => Service.Address === instanceAddress && Service.Port === 8080);
    });
  }

  /** Verifies that the container `web` can resolve its service on port 53 of the bridge gateway. */
  async function expectDnsAtGateway(): Promise<void> {
    const format = '{{.NetworkSettings.Networks.bridge.Gateway}}';
    const gateway = await build.engine.docker('inspect', '--format', format, 'web');
    const lookup = ['nslookup', '-type=a', 'one.service.consul', gateway];
    await waitUntil('the DNS response', async () =>
      (await build.engine.api.exec('web', lookup).catch(() => '')).includes(`Address: ${instanceAddress}`),
    );
  }

  test('the test network is isolated', async () => {
    // Neither address may be reachable. The first is the test machine's end of the removed veth link, and the second is
    // an arbitrary outside address.
    for (const address of [build.engine.hostAddress.replace(/\.2$/, '.1'), '192.0.2.1']) {
      await expect(instance.inside('busybox', 'ping', '-c', '1', '-W', '1', address)).rejects.toThrow();
    }
    await instance.inside('busybox', 'ping', '-c', '1', '-W', '5', serverAddress);
    expect(await instance.inside('curl', '-sS', '-m', '5', 'http://127.0.0.1:51678/v1/metadata')).toContain('staging');
  });

  describe('the user data script', () => {
    test.each(['bridge', 'host'])(
      'with network %s, the agent starts, joins by tag and registers containers',
      async (network) => {
        const output = await instance.userData({
          ECS_CLUSTER: 'staging',
          PORTOLAN_JOIN: joinString,
          PORTOLAN_NETWORK: network,
        });
        expect(output).toContain(
          `started node ${instanceName} at ${instanceAddress} (image portolan, network ${network})`,
        );
        // Older versions of Docker report the default bridge as `default`.
        expect(await build.engine.docker('inspect', '--format', '{{.HostConfig.NetworkMode}}', 'portolan')).toMatch(
          network === 'host' ? /^host$/ : /^(bridge|default)$/,
        );
        await waitForJoin(instanceName);
        await expectRegistration();
        const format = '{{.HostConfig.ReadonlyRootfs}} {{.HostConfig.CapDrop}}';
        expect(await build.engine.docker('inspect', '--format', format, 'portolan')).toBe('true [ALL]');
        // On the host network, the container starts as root and then switches to the image's user.
        expect(await build.engine.docker('exec', 'portolan', 'cat', '/proc/1/status')).toMatch(
          /^Uid:(\s+8500){4}\nGid:(\s+8500){4}$/m,
        );
        // Containers reach the agent through the gateway of their bridge.
        const gatewayFormat = '{{.NetworkSettings.Networks.bridge.Gateway}}';
        const gateway = await build.engine.docker('inspect', '--format', gatewayFormat, 'web');
        const leader = await build.engine.docker(
          ...['exec', 'web', 'wget', '-q', '-O', '-', `http://${gateway}:8500/v1/status/leader`],
        );
        expect(leader).toBe(`"${serverAddress}:8300"`);
        await expectDnsAtGateway();
      },
    );

    test('with an image that predates virtual addresses, the script redirects port 53 instead', async () => {
      await build.engine.docker(
        'run',
        '--name=old',
        '--user=0',
        '--entrypoint=rm',
        'portolan',
        '/usr/local/bin/portolan-drop-root',
      );
      const changes = ['USER 8500:8500', 'ENTRYPOINT ["tini", "--", "portolan-entrypoint"]'];
      await build.engine.docker('commit', ...changes.map((change) => `--change=${change}`), 'old', 'portolan:old');
      const output = await instance.userData({ PORTOLAN_JOIN: joinString, PORTOLAN_IMAGE: 'portolan:old' });
      expect(output).toContain('this image is too old for virtual addresses');
      await expectRegistration();
      await expectDnsAtGateway();
    });

    test('the agent calls EC2 with the instance role from inside its container', async () => {
      const before = instance.requests.length;
      await instance.userData({ PORTOLAN_JOIN: joinString, PORTOLAN_NETWORK: 'bridge' });
      await waitForJoin(instanceName);
      const requests = instance.requests.slice(before);
      expect(requests.filter(({ name }) => name === 'ec2').map(({ status }) => status)).toEqual([200, 200]);
      expect(requests.filter(({ name, path }) => name === 'metadata' && path.includes('/iam/')).length).toBe(2);
      const output = await log();
      expect(output).not.toContain('instance-secret');
      expect(output).not.toContain('instance-session');
    });

    test('a second run of the script changes nothing, unless a changed setting makes the agent leave and restart', async () => {
      const settings = { ECS_CLUSTER: 'staging', PORTOLAN_JOIN: joinString, PORTOLAN_NETWORK: 'bridge' };
      const id = (): Promise<string> => build.engine.docker('inspect', '--format', '{{.Id}}', 'portolan');
      await instance.userData(settings);
      await waitForJoin(instanceName);
      const [config, first] = [await instance.file('/etc/ecs/ecs.config'), await id()];
      expect(config.split('\n').sort()).toEqual([
        expect.stringMatching(/^ECS_AWSVPC_ADDITIONAL_LOCAL_ROUTES=\["10\.214\.\d+\.1\/32"\]$/),
        'ECS_CLUSTER=staging',
        'ECS_ENABLE_CONTAINER_METADATA=true',
        'ECS_ENABLE_SPOT_INSTANCE_DRAINING=true',
        'ECS_ENABLE_TASK_IAM_ROLE=true',
        'ECS_ENABLE_TASK_IAM_ROLE_NETWORK_HOST=true',
        'ECS_LOGLEVEL=warn',
        'ECS_RESERVED_MEMORY=256',
        'ECS_RESERVED_PORTS=[22,53,2375,2376,51678,51679,8300,8301,8302,8500,8600]',
        'ECS_RESERVED_PORTS_UDP=[53,8301,8302,8600]',
      ]);

      expect(await instance.userData(settings)).toContain('the settings are unchanged');
      expect([await instance.file('/etc/ecs/ecs.config'), await id()]).toEqual([config, first]);

      expect(await instance.userData({ ...settings, PORTOLAN_ARGS: '-node-meta=quay:7' })).toContain(
        'recreating the container',
      );
      expect(await id()).not.toBe(first);
      await waitForJoin(instanceName);
      await waitUntil('its metadata in the catalog', async () => {
        const found = (await instance.server(`/v1/catalog/node/${instanceName}`)) as {
          readonly Node: { readonly Meta: Readonly<Record<string, string>> | null };
        } | null;
        // The node or its `Meta` is null between the node's leave and its first sync after the restart.
        return found?.Node.Meta?.['quay'] === '7';
      });
    });

    test('docker stop, as at instance shutdown, makes the agent leave gracefully', async () => {
      await instance.userData({ PORTOLAN_JOIN: joinString, PORTOLAN_NETWORK: 'bridge' });
      await waitForJoin(instanceName);
      await build.engine.docker('stop', 'portolan');
      expect(await build.engine.docker('inspect', '--format', '{{.State.ExitCode}}', 'portolan')).toBe('0');
      await waitUntil(
        'the member to have left',
        async () => (await instance.members())[instanceName]?.status === 'left',
      );
    });

    test('the script can configure the instance as a server', async () => {
      await instance.userData({ PORTOLAN_JOIN: '', PORTOLAN_ARGS: '-datacenter=own -server -bootstrap-expect=1' });
      let peers = '';
      await pollCommand(
        () => `a leader\n${peers}`,
        async () => {
          peers = await build.cli(['exec', 'portolan', 'portolan', 'operator', 'raft', 'list-peers']).catch(String);
          return new RegExp(`^${instanceName} .* ${instanceAddress}:8300 +leader `, 'm').test(peers);
        },
      );
    });

    test.each([
      [{ PORTOLAN_NETWORK: 'awsvpc' }, 'invalid PORTOLAN_NETWORK=awsvpc: expected host or bridge'],
      [
        { PORTOLAN_NETWORK: 'bridge', PORTOLAN_ARGS: '-server -bootstrap-expect=3' },
        'a server requires PORTOLAN_NETWORK=host',
      ],
      [
        { PORTOLAN_NETWORK: 'bridge', PORTOLAN_SECRET_PARAMETER: '/portolan/host.secret' },
        'PORTOLAN_SECRET_PARAMETER requires PORTOLAN_NETWORK=host',
      ],
    ])('the user data script rejects %o', async (settings, reason) => {
      await expect(instance.userData(settings)).rejects.toThrow(reason);
    });

    test("the script fails with the agent's last log lines if the agent does not start", async () => {
      const wrong = instance.userData({ PORTOLAN_JOIN: joinString, PORTOLAN_ARGS: '-datacenter=not/one' });
      await expect(wrong).rejects.toThrow(/datacenter cannot be "not\/one"/);
    });
  });

  describe('with a metadata hop limit of 1, which keeps containers on the bridge from getting a metadata token', () => {
    test("the agent starts with the instance's address, logs how to raise the hop limit, and joins after it is raised", async () => {
      await instance.setHopLimit(1);
      await instance.userData({
        PORTOLAN_JOIN: joinString,
        PORTOLAN_NETWORK: 'bridge',
        PORTOLAN_ARGS: retrySoon,
      });
      const output = await waitForLog('--http-put-response-hop-limit 2, or start the container with --network host');
      expect(output).toContain('Cannot discover address');
      expect(output).toContain(instanceAddress);
      await instance.setHopLimit(2);
      await waitForJoin(instanceName);
    });

    test('an agent on the host network joins despite the hop limit', async () => {
      await instance.setHopLimit(1);
      await instance.userData({ PORTOLAN_JOIN: joinString, PORTOLAN_NETWORK: 'host' });
      await waitForJoin(instanceName);
    });
  });

  describe('as a task of a daemon service', () => {
    /** The variables that the ECS agent sets for a task with a role. */
    const taskVariables = {
      AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '/v2/credentials/7e6d',
      AWS_EXECUTION_ENV: 'AWS_ECS_EC2',
      ECS_CONTAINER_METADATA_URI_V4: 'http://169.254.170.2/v4/c0ffee',
    };

    beforeAll(() => instance.userData({ PORTOLAN_RUN: 'daemon' }), limitMs);

    async function startTask(file: string, options: { readonly metadataFile: boolean }): Promise<void> {
      await mkdir(join(instance.folder, 'metadata'), { recursive: true });
      await writeFile(
        join(instance.folder, 'metadata/ecs-container-metadata.json'),
        JSON.stringify({
          Cluster: 'staging',
          PortMappings: [
            { ContainerPort: 8301, HostPort: 8301, BindIp: '0.0.0.0', Protocol: 'tcp' },
            { ContainerPort: 8301, HostPort: 8301, BindIp: '0.0.0.0', Protocol: 'udp' },
          ],
          Networks: [
            file.includes('host') ? { NetworkMode: 'host' } : { NetworkMode: 'bridge', IPv4Addresses: ['172.17.0.2'] },
          ],
          MetadataFileStatus: 'READY',
          HostPrivateIPv4Address: instanceAddress,
        }),
      );
      const given = await taskArguments(file, {
        socket: build.socket,
        folder: instance.folder,
        gateway: await build.engine.docker(
          'network',
          'inspect',
          'bridge',
          '--format',
          '{{(index .IPAM.Config 0).Gateway}}',
        ),
        variables: {
          ...taskVariables,
          // The endpoint is set to an IP address, because the simulated API has no DNS name.
          AWS_ENDPOINT_URL_EC2: 'http://10.0.1.2',
          ...(options.metadataFile && {
            ECS_CONTAINER_METADATA_FILE: '/opt/ecs/metadata/1/ecs-container-metadata.json',
          }),
        },
      });
      await build.engine.run(
        ...['--name', 'portolan', '--hostname', 'staging-1'],
        ...['-v', `${instance.folder}/metadata:/opt/ecs/metadata/1:ro`],
        // Docker 25 and later run the health check only every 5 s during the start period, so the test shortens that
        // interval. Older versions have no `--health-start-interval` flag.
        ...(build.engine.kind === 'docker-28' ? ['--health-start-period=30s', '--health-start-interval=1s'] : []),
        ...given,
        retrySoon,
      );
      await waitUntil('the task to be healthy', async () => {
        const { State } = await build.engine.api.inspect('portolan');
        if (State.Status === 'exited') throw new Error(await log());
        return State.Health?.Status === 'healthy';
      });
    }

    test("a bridge task uses the metadata file's address and the task credentials, regardless of the hop limit", async () => {
      await instance.setHopLimit(1);
      const before = instance.requests.length;
      await startTask('task-definition-bridge.json', { metadataFile: true });
      await waitForJoin(instanceName);
      expect(await log()).toMatch(/10\.0\.1\.10 \(from ECS metadata file/);
      const requests = instance.requests.slice(before).map(({ name, path }) => `${name} ${path}`);
      expect(requests).toContain('task /v2/credentials/7e6d');
      expect(requests.filter((each) => each.startsWith('metadata '))).toEqual([]);
      await expectRegistration();
      await expectDnsAtGateway();
    });

    test('a host network task uses the interface address and the task credentials', async () => {
      await instance.setHopLimit(1);
      const before = instance.requests.length;
      await startTask('task-definition-host.json', { metadataFile: true });
      await waitForJoin(instanceName);
      expect(await log()).toMatch(/10\.0\.1\.10 \(from interface ens5/);
      const requests = instance.requests.slice(before).map(({ name, path }) => `${name} ${path}`);
      expect(requests).toContain('task /v2/credentials/7e6d');
      await expectRegistration();
    });

    test('a bridge task without the metadata file gets its address from the metadata service', async () => {
      await startTask('task-definition-bridge.json', { metadataFile: false });
      await waitForJoin(instanceName);
      expect(await log()).toMatch(/10\.0\.1\.10 \(from cloud metadata, EC2 instance metadata v2/);
    });

    test('a bridge task without the metadata file logs how to raise the hop limit if that limit is 1', async () => {
      await instance.setHopLimit(1);
      await startTask('task-definition-bridge.json', { metadataFile: false });
      const output = await waitForLog('--http-put-response-hop-limit 2, or set -advertise');
      expect(output).toMatch(/\[WARN\].*the EC2 metadata token request timed out/);
    });
  });
});
