/** Sets up three hosts, each with a server of Portolan and of Consul in a container, and services that both check. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import type { ComposeCluster } from '../../engine/calls-by-name/compose-cluster.ts';
import type { Release } from '../../engine/calls-by-name/releases.ts';
import { buildLookupPrograms } from '../../engine/container-dns/lookup-programs.ts';
import type { Machine } from '../../engine/production/machine.ts';
import { importPrograms } from '../../helpers/engine/images/program-image.ts';
import { ConsulCluster } from '../host/consul-cluster.ts';
import type { Api } from '../host/hosts.ts';
import { type Callers, composeNetwork, createCallers } from './callers.ts';
import type { Cgroups } from './cgroups.ts';
import { Loop } from './loops.ts';

export const programs = ['portolan', 'consul'] as const;
/** It is also the name of the program's container. */
export type Program = (typeof programs)[number];

/** The name that the callers look up. It has instances on all hosts. */
export const lookedUpName = 'http.service.consul';
/** The checked services of one host. */
export const services = {
  http: { containers: 3, interval: '1s' },
  command: { containers: 1, interval: '10s' },
} as const;
const currentImage = 'portolan:current';
const checkCommand = 'cat /tmp/index.html';

export const resolverOf = (program: Program, host: Machine): string =>
  program === 'portolan' ? '172.17.0.1' : host.address;

interface Options {
  readonly release: Release;
  /** The hosts whose agents are restarted and upgraded. */
  readonly measuredHosts: readonly Machine[];
  readonly consulProgram: string;
  readonly busyContainers: number;
}

export interface Hosts {
  readonly cluster: ComposeCluster;
  readonly release: Release;
  readonly apis: Readonly<Record<Program, Api>>;
  readonly callers: ReadonlyMap<Machine, Readonly<Record<Program, Callers>>>;
  /** Runs the busy containers during a measurement. It first waits until both clusters are healthy. */
  whileSaturated<T>(measure: () => Promise<T>): Promise<T>;
}

/** Installs an agent as `portolan host setup` does. The upgrades move the tag `portolan`, so the image gets a second one. */
async function startPortolan(cluster: ComposeCluster, host: Machine, { directory }: Release): Promise<void> {
  await host.sh(
    `docker tag portolan ${currentImage}
     docker tag portolan portolan:next; mkdir -p agent/next; cd agent
     cp "$1" next; cp "$2" next/cluster.secret; touch next/.env; sh "$3"`,
    join(directory, 'compose/host/compose.yaml'),
    join(cluster.directory, 'secrets/server.secret'),
    join(directory, 'deploy/remote/replace-agent.sh'),
  );
}

/** Starts the containers with Portolan's labels, and returns the same services in Consul's format. */
async function startServices(host: Machine): Promise<readonly object[]> {
  const definitions = [];
  for (const [name, { containers, interval }] of Object.entries(services)) {
    for (let at = 0; at < containers; at++) {
      const container = `${name}-${at}`;
      const checkLabel = name === 'http' ? 'CHECK_HTTP=/' : `CHECK_DOCKER=${checkCommand}`;
      const labels = [`NAME=${name}`, 'CLUSTER_PORTS=80', `CHECK_INTERVAL=${interval}`, checkLabel];
      const options = [`--name=${container}`, ...labels.map((label) => `--label=SERVICE_${label}`)];
      const script = 'echo ok >/tmp/index.html; exec httpd -f -p 80 -h /tmp';
      await host.docker('run', '-d', ...options, 'busybox', 'sh', '-c', script);
      const format = '--format={{.NetworkSettings.Networks.bridge.IPAddress}}';
      const address = await host.docker('inspect', format, container);
      const check =
        name === 'http'
          ? { http: `http://${address}/` }
          : { docker_container_id: container, args: ['sh', '-c', checkCommand] };
      definitions.push({ id: container, name, port: 80, check: { ...check, interval } });
    }
  }
  return definitions;
}

/**
 * As with Consul's image, the container has no CPU weight, and the agent has the default timeouts. It needs the restart
 * policy, because it exits if its DNS server takes more than a second to start.
 */
async function startConsul(cluster: ComposeCluster, host: Machine, configs: readonly object[]): Promise<void> {
  const dns = { addresses: { dns: resolverOf('consul', host) }, ports: { dns: 53 } };
  const all = [...configs, { ...dns, data_dir: '/consul/data', enable_local_script_checks: true }];
  for (const [at, config] of all.entries()) {
    await host.sh('mkdir -p consul; printf %s "$2" >consul/$1.json', String(at), JSON.stringify(config));
  }
  await host.sh(
    `docker run -d --name=consul --network=host --restart=unless-stopped --label=SERVICE_IGNORE=true \\
       -v "$1:$1:ro" -v /consul/data -v "$PWD/consul:/consul/config:ro" -v /run/docker.sock:/var/run/docker.sock \\
       consul consul agent -config-dir=/consul/config`,
    join(cluster.directory, 'consul-certificates'),
  );
}

async function untilHealthy(cluster: ComposeCluster, apis: Hosts['apis']): Promise<void> {
  // Each node also has the check of its gossip membership.
  const checks = cluster.hosts.length * (services.http.containers + services.command.containers + 1);
  for (const [program, api] of Object.entries(apis)) {
    const isHealthy = async (): Promise<boolean> =>
      (await api.read<readonly HealthCheck[]>(cluster.hosts[0], 'health/state/passing')).length === checks &&
      (await api.read<{ FailureTolerance: number }>(cluster.hosts[0], 'operator/autopilot/health')).FailureTolerance >
        0;
    await cluster.until(`the checks and the servers of ${program}`, () => isHealthy().catch(() => false));
  }
}

export async function startHosts(cluster: ComposeCluster, cgroups: Cgroups, options: Options): Promise<Hosts> {
  const { release, measuredHosts, consulProgram, busyContainers } = options;
  const joins = cluster.hosts.map(({ address }) => `-retry-join=${address}`);
  await cluster.runCli(release, 'cluster', 'init', ...joins, 'secrets');
  const consul = await ConsulCluster.create(consulProgram, cluster);
  const directory = join(cluster.directory, 'lookup');
  mkdirSync(directory);
  buildLookupPrograms(directory);

  const busyLoops: Loop[] = [];
  const callers = new Map<Machine, Record<Program, Callers>>();
  const startHost = async (host: Machine, index: number): Promise<void> => {
    await cluster.boot(host, release);
    await cgroups.moveDaemons(host);
    await importPrograms(host, 'consul', { programs: [consulProgram] });
    await startPortolan(cluster, host, release);
    await startConsul(cluster, host, [consul.configOf(host), { services: await startServices(host) }]);
    for (let at = index; at < busyContainers; at += cluster.hosts.length) {
      busyLoops.push(await Loop.create(cgroups, host, ['--network=none', 'busybox'], 'while :; do :; done'));
    }
    if (!measuredHosts.includes(host)) return;
    await host.docker('network', 'create', composeNetwork);
    const callersOf = (program: Program): Promise<Callers> =>
      createCallers(cgroups, host, { directory, resolver: resolverOf(program, host), name: lookedUpName });
    callers.set(host, { portolan: await callersOf('portolan'), consul: await callersOf('consul') });
  };
  await Promise.all(cluster.hosts.map(startHost));

  const apis = { portolan: cluster, consul };
  const whileSaturated = async <T>(measure: () => Promise<T>): Promise<T> => {
    await untilHealthy(cluster, apis);
    cgroups.setMeasuring(true);
    return Loop.runDuring(busyLoops, measure).finally(() => cgroups.setMeasuring(false));
  };
  return { cluster, release: { ...release, image: currentImage }, apis, callers, whileSaturated };
}
