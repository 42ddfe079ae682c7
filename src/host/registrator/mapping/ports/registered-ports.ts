/** Determines, before a container's services are built, at which endpoints its ports will be registered. */
import type { ContainerPort } from '../../container/container-port.ts';
import { internalOf, locate } from '../addresses/address-selection.ts';
import type { ContainerInputs } from '../container-inputs.ts';
import type { ContainerPorts, RegisteredEndpoint } from '../traefik/traefik-tags.ts';
import type { HostBinding } from '../host-bindings.ts';
import { type Candidate, hostPortsOf } from '../service-candidate.ts';
import type { PortContext } from './container-network.ts';
import { reachabilityOf } from './reachability.ts';
import type { ServicePlan } from './service-plan.ts';

/** Returns the bindings of a port that each get a service. A port that is not published has the binding undefined. */
export function bindingsOf(inputs: ContainerInputs, candidate: Candidate): readonly (HostBinding | undefined)[] {
  const { reach } = candidate;
  if (reach.kind !== 'published') return [undefined];
  if (reach.bindings.length === 1) return reach.bindings;
  // With container addresses, only the first binding is used, because all bindings lead to the same container port.
  const isInternal = internalOf(inputs.variables.for(candidate), inputs.settings).value;
  return isInternal ? reach.bindings.slice(0, 1) : reach.bindings;
}

/** Gives each of Traefik's labels to the service of its port. An ignored container without services gets no warnings. */
export function distributeLabelTags(inputs: PortContext, candidates: readonly Candidate[], plan: ServicePlan): void {
  if (inputs.isIgnored && plan.ports.length === 0 && !plan.isPortless) return;
  inputs.labelTags.distribute(() => registeredPorts(inputs, candidates, plan));
}

function registeredPorts(inputs: PortContext, candidates: readonly Candidate[], plan: ServicePlan): ContainerPorts {
  const planned = new Set(plan.ports);
  const endpoints = new Map<Candidate | undefined, RegisteredEndpoint | undefined>();
  const endpointOf = (candidate: Candidate | undefined): RegisteredEndpoint | undefined => {
    if (candidate === undefined ? !plan.isPortless : !planned.has(candidate)) return undefined;
    if (!endpoints.has(candidate)) endpoints.set(candidate, firstEndpointOf(inputs, candidate));
    return endpoints.get(candidate);
  };
  const byText = new Map(candidates.map((each) => [each.text, each]));
  const byHost = new Map<string, Candidate>();
  for (const each of candidates)
    for (const port of hostPortsOf(each.reach)) byHost.set(`${port}/${each.protocol}`, each);
  return {
    fixedBindingsOf: (port) => fixedBindingsOf(inputs, port),
    byContainerPort: (text) => byText.get(text),
    byHostPort: (text) => byHost.get(text),
    endpointOf,
    anyEndpoint: () => endpointOf(plan.ports.find(endpointOf)),
  };
}

/** The port need not be a candidate: in a shared network namespace, only the owner may have declared it. */
function fixedBindingsOf(context: PortContext, port: ContainerPort): readonly HostBinding[] {
  const reach = reachabilityOf(context, port);
  if (reach.kind !== 'published') return [];
  // All replicas of a Swarm service share its port in the routing mesh.
  if (context.facts.mesh?.some(({ text }) => text === port.text) === true) return reach.bindings;
  const requested = context.namespaceOwner.HostConfig?.PortBindings?.[port.text] ?? [];
  return reach.bindings.filter(({ ipv4, ipv6 }) =>
    requested.some(({ HostPort }) => HostPort === String((ipv4 ?? ipv6)!.port)),
  );
}

function firstEndpointOf(inputs: ContainerInputs, candidate: Candidate | undefined): RegisteredEndpoint | undefined {
  const { facts, settings, variables } = inputs;
  const applied = variables.for(candidate);
  for (const binding of candidate === undefined ? [undefined] : bindingsOf(inputs, candidate)) {
    const located = locate({ facts, settings, applied, candidate, binding });
    if (located.kind !== 'found') continue;
    const isOnHost = binding !== undefined || candidate?.reach.kind === 'cluster';
    const usesHostPorts = isOnHost && !internalOf(applied, settings).value;
    return { candidate, binding, address: located.address, port: located.port, usesHostPorts };
  }
  return undefined;
}
