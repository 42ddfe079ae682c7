/** Sets up three servers and a client agent of both Portolan and Consul, which check the same containers. */
import { join } from 'node:path';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { serve } from '../../engine/calls-by-name/checked-calls.ts';
import { type ComposeCluster, hostKinds } from '../../engine/calls-by-name/compose-cluster.ts';
import type { Release } from '../../engine/calls-by-name/releases.ts';
import type { Machine } from '../../engine/production/machine.ts';
import { type CheckedService, ConsulCluster } from './consul-cluster.ts';

export const checkInterval = '10s';

/** The HTTP API of Portolan's or Consul's cluster. */
export type Api = Pick<ConsulCluster, 'read'>;

async function startClient(cluster: ComposeCluster, release: Release): Promise<Machine> {
  const host = cluster.addMachine('host-d', hostKinds.plain);
  await cluster.boot(host, release);
  const files = [join(release.directory, 'compose/host'), join(cluster.directory, 'secrets/host.secret')];
  await host.sh('cp -r "$1" agent; cp "$2" agent/cluster.secret', ...files);
  await cluster.startAgent(host, release);
  await cluster.untilHealthy([host]);
  return host;
}

async function startServices(host: Machine, count: number): Promise<readonly CheckedService[]> {
  const services = [];
  for (let at = 0; at < count; at++) {
    const name = `${host.name}-app${at}`;
    await serve(host, name, '--label=SERVICE_CLUSTER_PORTS=80', `--label=SERVICE_CHECK_INTERVAL=${checkInterval}`);
    const address = await host.docker('inspect', '--format={{.NetworkSettings.Networks.bridge.IPAddress}}', name);
    services.push({ name, address, port: 80, check: { http: `http://${address}/`, interval: checkInterval } });
  }
  return services;
}

async function callService(cluster: ComposeCluster, host: Machine, container: string, name: string): Promise<void> {
  let failure = '';
  const call = (): Promise<boolean> =>
    host
      .docker('exec', container, 'wget', '-qO-', `http://${name}.virtual.consul/`)
      .then(Boolean, (error: Error) => ((failure = error.message), false));
  await cluster.until(() => `a call from ${host.name} to ${name}: ${failure}`, call);
}

export async function startHosts(
  cluster: ComposeCluster,
  options: { readonly release: Release; readonly consulProgram: string; readonly containers: number },
): Promise<{ readonly client: Machine; readonly consul: Api }> {
  await cluster.start(options.release);
  const client = await startClient(cluster, options.release);
  const hosts = [...cluster.hosts, client];
  const services = await Promise.all(hosts.map((host) => startServices(host, options.containers)));
  const consul = await ConsulCluster.create(options.consulProgram, cluster);
  const startHost = async (host: Machine, at: number): Promise<void> => {
    await consul.startAgent(host, services[at]!);
    for (const { name } of services.at(at - 1)!) await callService(cluster, host, services[at]![0]!.name, name);
  };
  await Promise.all(hosts.map(startHost));
  for (const [name, api] of Object.entries<Api>({ Portolan: cluster, Consul: consul })) {
    const allPass = async (): Promise<boolean> => {
      const passing = await api.read<readonly HealthCheck[]>(client, 'health/state/passing').catch(() => []);
      return passing.filter(({ Type }) => Type === 'http').length === services.flat().length;
    };
    await cluster.until(`the checks of ${name}`, allPass);
  }
  return { client, consul };
}
