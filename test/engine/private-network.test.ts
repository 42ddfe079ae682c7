// Follows the guide for hosts without a private network, and interrupts the tunnel while containers call each other.
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { isSoak } from '../helpers/settings.ts';
import { Mesh, publicGateway, tunnelAddressOf } from './private-network/mesh.ts';
import { type Machine, Switch } from './production/machine.ts';
import { pollCommand } from './support/poll-command.ts';
import { exampleAddress } from './support/router.ts';

const timeout = 900_000;
/** How long the cluster may take to recover on a busy machine, in ms. */
const recoveryMsMax = 180_000;
/** This is longer than two refreshes of the host's address, and than the time after which the caller reports a hang. */
const outageMs = 65_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

interface CallerEvent {
  readonly atMs: number;
  readonly event: 'open' | 'response' | 'hang';
  readonly instance?: string;
}

describe.skipIf(skipReason !== undefined)('three hosts on WireGuard', { timeout }, () => {
  const applicationData = `confidential-${randomUUID()}`;
  let build: BuildEngine;
  let outsider: Switch;
  let mesh: Mesh;

  const onEachHost = <T>(action: (host: Machine) => Promise<T>): Promise<T[]> => Promise.all(mesh.hosts.map(action));
  const cli = (host: Machine, command: string): Promise<string> =>
    mesh.workstation.type(`deploy/cluster.sh cli -host=${tunnelAddressOf(host)} ${command} 2>&1 || true`);

  async function eventsOf(host: Machine, event: CallerEvent['event'], sinceMs = 0): Promise<readonly CallerEvent[]> {
    const lines = (await host.docker('logs', 'caller')).split('\n').filter((line) => line !== '');
    return lines
      .map((line): CallerEvent => JSON.parse(line))
      .filter((each) => each.event === event && each.atMs >= sinceMs);
  }

  async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
    await pollCommand(what, condition, recoveryMsMax).catch(async (error: Error) => {
      const logs = await onEachHost((host) => host.sh('hostname; docker logs --tail=30 portolan 2>&1 || true'));
      throw new Error([error.message, ...logs].join('\n'), { cause: error });
    });
  }

  async function untilAllCallEachOther(): Promise<void> {
    const sinceMs = Date.now();
    const reachesAll = async (host: Machine): Promise<boolean> =>
      new Set((await eventsOf(host, 'response', sinceMs)).map(({ instance }) => instance)).size === mesh.hosts.length;
    await until('calls between all hosts', async () => (await onEachHost(reachesAll)).every(Boolean));
  }

  /** Restarts the callers until open connections lead through the tunnel of a host, in both directions. */
  async function openConnectionsThrough(tunnelHost: Machine): Promise<void> {
    await onEachHost((host) =>
      until(`open connections from ${host.name}`, async () => {
        const sinceMs = Date.now();
        await host.docker('restart', '--timeout=0', 'caller');
        await until('open connections', async () => (await eventsOf(host, 'open', sinceMs)).length >= 6);
        const opened = await eventsOf(host, 'open', sinceMs);
        return opened.some(({ instance }) => (instance === tunnelHost.name) !== (host === tunnelHost));
      }),
    );
  }

  async function expectPrivateCallsOnly(): Promise<void> {
    await untilAllCallEachOther();
    expect(mesh.countCaptured(applicationData)).toBe(0);
    expect((await onEachHost((host) => eventsOf(host, 'hang'))).flat()).toEqual([]);
    const url = 'http://127.0.0.1:8500/v1/catalog/service/echo';
    const instances = JSON.parse(await mesh.hosts[0].sh('curl -sSf --noproxy "*" "$1"', url)) as Record<
      string,
      string
    >[];
    expect(instances.map(({ Address, ServiceAddress }) => [Address, ServiceAddress])).toEqual(
      mesh.hosts.map((host) => [tunnelAddressOf(host), tunnelAddressOf(host)]),
    );
  }

  beforeAll(async () => {
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    outsider = await Switch.create(publicGateway);
    mesh = new Mesh(outsider, build.engine.host);
    await mesh.startCapture();
    await onEachHost(async (host) => {
      await host.boot();
      await mesh.startTunnel(host);
      await host.docker('import', join(repository, '.cache/base-images/busybox-1.36.tar'), 'busybox');
    });
    await mesh.workstation.type(mesh.workstation.commandsOf('guides/private-network.md', '3. '));

    const script = readFileSync(join(import.meta.dirname, 'private-network/caller.mjs'), 'utf8');
    const run = ['run', '--detach', '--restart=unless-stopped', '--stop-timeout=0', '--dns=172.17.0.1'];
    await onEachHost(async (host) => {
      const labels = ['--label=SERVICE_NAME=echo', '--label=SERVICE_CLUSTER_PORTS=7'];
      const server = ['nc', '-ll', '-p', '7', '-e', 'sh', '-c', `echo ${host.name}; exec cat`];
      await host.docker(...run, '--name=echo', '--init', ...labels, 'busybox', ...server);
      const caller = ['--entrypoint=node', 'portolan', '--input-type=module', '-e', script, applicationData];
      await host.docker(...run, '--name=caller', '--no-healthcheck', ...caller);
    });
    await untilAllCallEachOther();
  }, timeout);

  afterAll(async () => {
    await mesh?.close();
    await build?.engine.close();
  }, timeout);

  test('the capture shows data that one host sends to the public address of another', async () => {
    const [from, to] = mesh.hosts;
    await from.sh(`bash -c 'echo control-datagram >/dev/udp/${to.address}/9'`);
    await until('the datagram in the capture', async () => mesh.countCaptured('control-datagram') > 0);
    await expectPrivateCallsOnly();
  });

  test('a fourth machine reaches no port of an agent', async () => {
    for (const host of mesh.hosts) {
      const scan = `for port in 22 53 8300 8301 8302 8500 8600 $(seq 56000 56003) $2; do
        ! timeout 2 bash -c ": </dev/tcp/$1/$port" 2>/dev/null || echo $port; done`;
      const services = await host.sh('curl -sSf --noproxy "*" http://127.0.0.1:8500/v1/catalog/service/echo');
      const clusterPorts = (JSON.parse(services) as { ServicePort: number }[]).map(({ ServicePort }) => ServicePort);
      expect(await outsider.sh(scan, host.address, clusterPorts.join(' '))).toBe('22');
      const gossipSockets = await host.sh(`ss -Hlnu '( sport = 8301 or sport = 8302 )' | awk '{ print $4 }' | sort`);
      expect(gossipSockets).toBe(`${tunnelAddressOf(host)}:8301\n${tunnelAddressOf(host)}:8302`);
    }
  });

  // A connection that hangs after this test is reported in one of the following tests.
  test('a recreated tunnel leaks no data', async () => {
    const host = mesh.hosts[1];
    await openConnectionsThrough(host);
    await mesh.stopTunnel(host);
    await sleep(5000);
    await mesh.startTunnel(host);
    await expectPrivateCallsOnly();
  });

  // In ordinary runs, the unit tests of the address watch and the address monitor cover this on the virtual clock.
  if (isSoak)
    test('an outage of over a minute moves no service, leaks no data and leaves no connection hanging', async () => {
      const host = mesh.hosts[2];
      const opened = await eventsOf(host, 'open');
      expect(opened.filter(({ instance }) => instance !== host.name)).not.toEqual([]);
      await mesh.stopTunnel(host);
      await sleep(outageMs);
      expect(await cli(host, 'doctor')).toContain("The agent's address 10.8.0.13 on wg0 is missing");
      await mesh.startTunnel(host);
      await expectPrivateCallsOnly();
    });

  test('after a reboot with a late tunnel, the agent waits, says why, and resolves outside names', async () => {
    const host = mesh.hosts[0];
    await host.shutDown();
    await host.boot();
    await until('doctor to name the cause', async () =>
      /10.8.0.11 on wg0 is missing. It waits/.test(await cli(host, 'doctor')),
    );
    const lookUp = (name: string): Promise<string> => host.sh('docker exec echo nslookup -type=a "$1" || true', name);
    await until('an outside name', async () => (await lookUp('www.example.org.')).includes(exampleAddress));
    expect(await lookUp('echo.virtual.consul.')).not.toMatch(/NXDOMAIN|^Name:/m);
    await mesh.startTunnel(host);
    await expectPrivateCallsOnly();
    expect(await host.docker('inspect', '--format={{.RestartCount}}', 'portolan')).toBe('0');
  });

  test('a host completes an upgrade whose SSH connection ends, and keeps its address', async () => {
    const host = mesh.hosts[1];
    const agent = (): Promise<string> => host.docker('ps', '--quiet', '--filter=name=^portolan$');
    const previous = await agent();
    const isHealthy = async (): Promise<boolean> => (await cli(host, 'doctor')).startsWith('No problems found');
    await until('all servers to work', isHealthy);
    const upgrade = mesh.workstation.type(`
      set -m
      deploy/cluster.sh upgrade ${tunnelAddressOf(host)} 2>~/log &
      until [ -e ~/interrupt ] || ! kill -0 $!; do sleep 0.1; done
      kill -KILL -$!`);
    await until('Compose to replace the agent', async () => {
      return !['', previous].includes(await host.sh('docker ps --all --quiet --filter name=portolan | head -n 1'));
    });
    await mesh.workstation.type('touch ~/interrupt');
    await upgrade;
    await until('the new agent', async () => !['', previous].includes(await agent()));
    await until('the agent to work', isHealthy);
    await expectPrivateCallsOnly();
  });
});
