// Follows the guide for hosts without a private network, and removes the tunnel and the firewall's rules while containers
// stream data to each other.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { Capture } from './private-network/capture.ts';
import { Mesh } from './private-network/mesh.ts';
import {
  allStream,
  type CallerEvent,
  hangingConnections,
  startStreams,
  streamedData,
  streamingMs,
} from './private-network/streams.ts';
import { publicGateway, Tunnel } from './private-network/tunnel.ts';
import { type Machine, Switch } from './production/machine.ts';
import { pollCommand } from './support/poll-command.ts';
import { exampleAddress } from './support/router.ts';

const timeout = 900_000;
/** How long the cluster may take to recover on a busy machine, in ms. */
const recoveryMsMax = 180_000;
/** This is longer than two refreshes of the host's address, and than the time after which the caller reports a hang. */
const outageMs = 65_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

describe.skipIf(skipReason !== undefined)('three hosts on WireGuard', { timeout }, () => {
  const tunnel = new Tunnel('10.8.0');
  let build: BuildEngine;
  let outsider: Switch;
  let capture: Capture;
  let mesh: Mesh;
  let mayHang: (connection: CallerEvent) => boolean = () => false;

  const onEachHost = <T>(action: (host: Machine) => Promise<T>): Promise<T[]> => Promise.all(mesh.hosts.map(action));
  const cli = (host: Machine, command: string): Promise<string> =>
    mesh.workstation.type(`deploy/cluster.sh cli -host=${tunnel.addressOf(host)} ${command} 2>&1 || true`);

  async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
    await pollCommand(what, condition, recoveryMsMax).catch(async (error: Error) => {
      const logs = await onEachHost((host) => host.sh('hostname; docker logs --tail=30 portolan 2>&1 || true'));
      throw new Error([error.message, ...logs].join('\n'), { cause: error });
    });
  }

  async function untilAllCallEachOther(): Promise<void> {
    const sinceMs = Date.now();
    await until('calls between all hosts', () => allStream(mesh.hosts, sinceMs));
  }

  /** It also leaves open connections between all hosts for the next test. */
  async function expectPrivateCallsOnly(): Promise<void> {
    await untilAllCallEachOther();
    expect(await capture.count(streamedData, mesh.hosts[0], mesh.hosts[1].address)).toEqual({});
    expect((await hangingConnections(mesh.hosts)).filter((each) => !mayHang(each))).toEqual([]);
    const url = 'http://127.0.0.1:8500/v1/catalog/service/echo';
    const instances = JSON.parse(await mesh.hosts[0].sh('curl -sSf --noproxy "*" "$1"', url)) as Record<
      string,
      string
    >[];
    expect(instances.map(({ Address, ServiceAddress }) => [Address, ServiceAddress])).toEqual(
      mesh.hosts.map((host) => [tunnel.addressOf(host), tunnel.addressOf(host)]),
    );
  }

  beforeAll(async () => {
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    outsider = await Switch.create(publicGateway);
    mesh = new Mesh(outsider, tunnel, build.engine.host);
    capture = new Capture();
    await capture.start(outsider);
    await mesh.preinstallImages();
    await onEachHost(async (host) => {
      await host.boot();
      await tunnel.start(host);
      await host.docker('import', join(repository, '.cache/base-images/busybox-1.36.tar'), 'busybox');
    });
    await mesh.workstation.type(mesh.workstation.scriptCommandsOf('guides/network.md', 'Hosts without'));
    await onEachHost(startStreams);
    await untilAllCallEachOther();
  }, timeout);

  afterAll(async () => {
    await mesh?.close();
    await capture?.remove();
    await build?.engine.close();
  }, timeout);

  test('a fourth machine reaches no port of an agent', async () => {
    for (const host of mesh.hosts) {
      const scan = `for port in 22 53 8300 8301 8302 8500 8600 $(seq 56000 56003) $2; do
        ! timeout 30 bash --norc -c ": </dev/tcp/$1/$port" 2>/dev/null || echo $port; done`;
      const services = await host.sh('curl -sSf --noproxy "*" http://127.0.0.1:8500/v1/catalog/service/echo');
      const clusterPorts = (JSON.parse(services) as { ServicePort: number }[]).map(({ ServicePort }) => ServicePort);
      expect(await outsider.sh(scan, host.address, clusterPorts.join(' '))).toBe('22');
      const gossipSockets = await host.sh(`ss -Hlnu '( sport = 8301 or sport = 8302 )' | awk '{ print $4 }' | sort`);
      expect(gossipSockets).toBe(`${tunnel.addressOf(host)}:8301\n${tunnel.addressOf(host)}:8302`);
    }
  });

  // A connection that hangs after one of these tests is reported in a later one. Docker's rules on the first host stay
  // flushed until its reboot.
  test('neither a removed tunnel nor a flushed firewall leaks data', async () => {
    const [flushed, disconnected] = mesh.hosts;
    await flushed.sh('nft flush ruleset');
    await tunnel.stop(disconnected);
    await sleep(streamingMs);
    await tunnel.start(disconnected);
    await expectPrivateCallsOnly();
  });

  test('a host without its agent leaks no data when its tunnel is removed and its firewall is flushed too', async () => {
    const [host] = mesh.hosts;
    const stoppedAtMs = Date.now();
    await host.docker('stop', 'portolan');
    await tunnel.stop(host);
    await sleep(streamingMs);
    await host.sh('nft flush ruleset');
    await sleep(streamingMs);
    await tunnel.start(host);
    await host.docker('start', 'portolan');
    const startedAtMs = Date.now();
    // Without a table, the host's own connections stall for as long as the agent takes to start, and TCP doubles that.
    mayHang = ({ from, silentSinceMs = 0 }) =>
      from === host.name && silentSinceMs >= stoppedAtMs && silentSinceMs <= startedAtMs;
    await expectPrivateCallsOnly();
  });

  test('an outage of over a minute moves no service, leaks no data and leaves no connection hanging', async () => {
    const host = mesh.hosts[2];
    await tunnel.stop(host);
    await sleep(outageMs);
    expect(await cli(host, 'doctor')).toContain("The agent's address 10.8.0.13 on wg0 is missing");
    await tunnel.start(host);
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
    await tunnel.start(host);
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
      deploy/cluster.sh upgrade ${tunnel.addressOf(host)} 2>~/log &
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
