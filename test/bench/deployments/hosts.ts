/** Starts two hosts in network namespaces. Each has a Docker daemon and an agent, and a direct link connects them. */
import { execFile } from 'node:child_process';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { portolan, RunningSubject } from '../support/subject.ts';

const run = promisify(execFile);

/** The first of an agent's five ports, which is its HTTP port. */
export const agentPort = 8500;
/** The addresses of the two hosts on their link. */
const linkAddresses = ['10.215.0.1', '10.215.0.2'] as const;

export interface Host {
  readonly engine: TestEngine;
  readonly agent: RunningSubject;
}

/** Registers a function that runs when the benchmark ends. */
export type Defer = (cleanUp: () => Promise<void>) => void;

/** The first host runs the server, and the second runs a client agent. */
export async function startHosts(bundle: string, defer: Defer): Promise<readonly [Host, Host]> {
  const engines: TestEngine[] = [];
  for (const _ of linkAddresses) {
    const engine = await startEngine({ own: true });
    defer(() => engine.close());
    engines.push(engine);
  }
  const namespaces = engines.map(({ netns }) => basename(netns));
  await run('ip', ['-n', namespaces[0]!, 'link', 'add', 'lan', 'type', 'veth', 'peer', 'lan', 'netns', namespaces[1]!]);

  const startHost = async (index: 0 | 1): Promise<Host> => {
    const engine = engines[index]!;
    await run('ip', ['-n', namespaces[index]!, 'address', 'add', `${linkAddresses[index]}/24`, 'dev', 'lan']);
    await run('ip', ['-n', namespaces[index]!, 'link', 'set', 'lan', 'up']);
    const agent = new RunningSubject(portolan(bundle), {
      address: engine.hostAddress,
      netns: engine.netns,
      port: agentPort,
      node: `host-${index + 1}`,
      bindAddress: linkAddresses[index],
      ...(index === 0 ? { servers: 1 } : { joins: agentPort + 3, joinAddress: linkAddresses[0] }),
      env: { DOCKER_HOST: engine.host },
      args: ['-registrator', '-hcl=registrator { tags_from_labels = ["traefik."] }'],
    });
    defer(() => agent.stop());
    return { engine, agent };
  };
  const hosts = [await startHost(0), await startHost(1)] as const;
  for (const { agent } of hosts) await agent.started();
  return hosts;
}
