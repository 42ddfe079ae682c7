/** Turns the ports that the sources have found into the candidates for services. */
import { ecsAdvice } from '../../../../base/model/index.ts';
import { isInEcsTask, networkModeOf } from '../../container/container-facts.ts';
import { type ContainerPort, parsePortList, portMatcher, sortPorts } from '../../container/container-port.ts';
import { portsMax } from '../../container/per-container-limits.ts';
import { internalOf } from '../addresses/address-selection.ts';
import { publishSetting } from '../decisions.ts';
import { type Candidate, type FoundPort, hostPortsOf } from '../service-candidate.ts';
import type { Skip } from '../skips.ts';
import type { PortContext } from './container-network.ts';
import { reachabilityOf } from './reachability.ts';
import { notPublished } from './unpublished-reasons.ts';

export interface OwnCandidates {
  /** Sorted by port and protocol. */
  readonly candidates: readonly Candidate[];
  /** The exposed ports that are not registered because `SERVICE_PORT` or `-p` selects other ports. */
  readonly deselected: readonly Skip[];
  /**
   * Service names get a port suffix if a container has several ports. This is the number of deselected ports that still
   * count for that decision.
   */
  readonly deselectedSuffixCount: number;
}

export interface Candidates extends OwnCandidates {
  /** The candidates from the additional sources. They are also the last entries of `candidates`. */
  readonly additional: readonly Candidate[];
}

/** Collects the ports of several sources. The first source that names a port counts. */
export class FoundPorts {
  readonly #byText = new Map<string, FoundPort>();
  #exceedsLimit = false;

  add(ports: readonly FoundPort[]): void {
    for (const port of ports) {
      if (this.#byText.has(port.text)) continue;
      if (this.#byText.size < portsMax) this.#byText.set(port.text, port);
      else this.#exceedsLimit = true;
    }
  }

  all(): Iterable<FoundPort> {
    return this.#byText.values();
  }

  notes(): readonly string[] {
    return this.#exceedsLimit ? [`at most ${portsMax} ports of a container are read; the others are ignored`] : [];
  }
}

export function candidateOf(context: PortContext, found: FoundPort): Candidate {
  const { port, protocol, text } = found;
  const reach = reachabilityOf(context, found);
  const declaredBy = found.declaredBy ?? (reach.kind === 'cluster' ? context.clusterLabel : undefined);
  return { port, protocol, text, reach, declaredBy };
}

/** The engine ignores `-p` on the host network, but the flag still shows which ports the user wants registered. */
export class HostNetworkSelection {
  /** The ports that `-p` names. The list is empty on other networks. */
  readonly ports: readonly ContainerPort[];
  readonly isRequested: (port: ContainerPort) => boolean;
  readonly #context: PortContext;

  constructor(context: PortContext) {
    const requested = context.facts.inspect.HostConfig?.PortBindings ?? {};
    this.ports = networkModeOf(context.namespaceOwner) === 'host' ? parsePortList(Object.keys(requested)) : [];
    this.isRequested = portMatcher(this.ports);
    this.#context = context;
  }

  /** Returns undefined if the port is a candidate. */
  skipOf(port: ContainerPort): Skip | undefined {
    const { facts, variables } = this.#context;
    if (this.ports.length === 0 || this.isRequested(port) || variables.mentionsPort(port)) return undefined;
    return {
      port: port.text,
      kind: 'unpublished',
      reason: `${notPublished}, while other ports of the container are published`,
      hint: isInEcsTask(facts.inspect)
        ? ecsAdvice.mapPort
        : `add -p ${port.port}:${port.port}; on the host network, -p only selects the ports to register`,
      set: [publishSetting(port.text, String(port.port))],
      isIntentional: true,
    };
  }
}

/** Adds the ports of the additional sources that the container's own candidates do not cover. */
export function withAdditionalPorts(context: PortContext, own: OwnCandidates, found: readonly FoundPort[]): Candidates {
  if (found.length === 0) return { ...own, additional: [] };
  const isOwn = portMatcher(own.candidates);
  // A label that names a host port refers to the container port that is published there.
  const usesHostPorts = !internalOf(context.general, context.settings).value;
  const hostPorts = new Set(usesHostPorts ? own.candidates.flatMap(({ reach }) => hostPortsOf(reach)) : []);
  const additional = sortPorts(found)
    .filter((port) => !isOwn(port) && !hostPorts.has(port.port))
    .map((port) => candidateOf(context, port));
  const additionalTexts = new Set(additional.map(({ text }) => text));
  return {
    candidates: [...own.candidates, ...additional],
    additional,
    deselected: own.deselected.filter(({ port }) => !additionalTexts.has(port)),
    deselectedSuffixCount: own.deselectedSuffixCount,
  };
}

/** Returns a warning for each entry of `SERVICE_CLUSTER_PORTS` that does not have the effect that it asks for. */
export function clusterPortWarnings(context: PortContext): readonly string[] {
  const { clusterLabel, network } = context;
  if (clusterLabel === undefined) return [];
  const { source, ports, isPrivate } = clusterLabel;
  if (network.kind !== 'bridge') {
    return [
      `${source} opens no port, because the container is not on a bridge network; attach it to one, or set SERVICE_PORT to register a port that is open to all`,
    ];
  }
  return ports
    .filter((port) => isPrivate(port) && ['published', 'routed'].includes(reachabilityOf(context, port).kind))
    .map(
      ({ port }) =>
        `${source}: port ${port} is not private, because it is published to other machines; remove it from the published ports, or publish it on 127.0.0.1`,
    );
}
