/** Tests the path that a container's call takes. It differs from the host's in its resolver, routes and firewall chains. */
import type { AgentClient } from '../../../api-client/index.ts';
import { defaultBridges } from '../../../environment/index.ts';
import type { AgentSelf } from '../../../http/index.ts';
import { type DockerEngine, EngineError, type NetworkInspect } from '../../../interfaces/index.ts';
import { isLoopback, messageOf } from '../../../lib/index.ts';
import { DockerodeEngine } from '../../../platform/docker/dockerode-engine.ts';
import { interfacesOnRoutes } from '../../../platform/net/no-carrier-interfaces.ts';
import { CliError, type CliIo } from '../../command.ts';
import type { Host } from '../../host-view/index.ts';
import type { ProbeRequest, ProbeResult } from './call-probe.ts';
import { type Caller, describeContainer, listCallers, listNetworks, type LocalContainer } from './callers.ts';
import { probeInContainer } from './probe-container.ts';

/** The time limit for reading the containers, and that for the probe, in ms. Each silent resolver takes five seconds. */
const timeoutMs = 40_000;

export interface ContainerOptions {
  /** The value of `-from`. */
  readonly from: string | undefined;
  readonly openEngine: () => Promise<DockerEngine>;
  readonly onSignal: CliIo['onSignal'];
}

/** Why no call can be made from a container. */
export interface Untested {
  readonly reason: string;
  /** False if the agent does not serve containers and the user has named none. */
  readonly isExpected: boolean;
}

export interface ContainerAccess {
  /** The address of the agent's DNS server for containers, if it has one on this host. */
  readonly agentResolver: string | undefined;
  /** The container that the user has named. */
  readonly named: Caller | undefined;
  readonly containers: readonly LocalContainer[];
  readonly networks: readonly NetworkInspect[];
  readonly probe: (caller: Caller | undefined, request: ProbeRequest) => Promise<ProbeResult | Untested>;
}

/** Returns whether the command runs on the agent's host, where its virtual addresses are valid. */
export function isOnHostOf({ queryTarget: { host } }: Host): boolean {
  return (
    host === 'localhost' ||
    host === '[::1]' ||
    isLoopback(host) ||
    interfacesOnRoutes().some(({ address }) => address === host)
  );
}

/** @throws CliError if the named container does not exist. */
export async function accessContainers(
  agent: AgentClient,
  host: Host | undefined,
  { from, openEngine, onSignal }: ContainerOptions,
): Promise<ContainerAccess | Untested> {
  const self = host && (await agent.json<Pick<AgentSelf, 'DebugConfig'>>('GET', '/v1/agent/self'));
  const hasContainerDns = self?.DebugConfig['containerDns'] === true;
  const untested = (reason: string): Untested => ({ reason, isExpected: hasContainerDns || from !== undefined });
  if (host !== undefined && !isOnHostOf(host) && from === undefined) return untested('the agent runs on another host');
  const interfaces = hasContainerDns ? interfacesOnRoutes() : [];
  const bridges = [...defaultBridges, ...((self?.DebugConfig['containerInterfaces'] ?? []) as readonly string[])];
  const agentResolver = bridges.flatMap((bridge) => interfaces.filter(({ name }) => name === bridge))[0]?.address;
  if (agentResolver === undefined && from === undefined) {
    if (host === undefined) return untested('the token lacks agent:read');
    return untested(hasContainerDns ? 'this command sees no default bridge' : 'the agent runs without -container-dns');
  }
  try {
    const engine = await openEngine();
    if (!(engine instanceof DockerodeEngine)) return untested('this ECS task has no Docker daemon');
    if ((await engine.remoteAddress()) !== undefined) return untested('the Docker daemon runs on another host');
    const signal = AbortSignal.timeout(timeoutMs);
    const networks = await listNetworks(engine, signal);
    const [named, containers] = await Promise.all([
      from === undefined ? undefined : describeContainer(engine, from, networks, signal),
      listCallers(engine, networks, signal),
    ]);
    return {
      agentResolver,
      named: named && { ...named, isKnownCaller: true },
      containers,
      networks,
      probe(caller, request) {
        // An interruption waits for the removal of the probe's container.
        const interruption = new AbortController();
        const stopListening = onSignal(() => interruption.abort());
        return probeInContainer(
          engine,
          caller,
          request,
          AbortSignal.any([interruption.signal, AbortSignal.timeout(timeoutMs)]),
        )
          .catch((error: unknown) => {
            if (interruption.signal.aborted) throw new CliError('The test was interrupted.');
            return untested(messageOf(error));
          })
          .finally(stopListening);
      },
    };
  } catch (error) {
    if (from === undefined || !(error instanceof EngineError) || error.statusCode !== 404)
      return untested(messageOf(error));
    throw new CliError(
      `This host has no container ${from}. Run the command on the caller's host, with a name from "docker ps".`,
    );
  }
}
