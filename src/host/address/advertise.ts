/** Chooses the address and the ports at which other agents reach this agent, from the table in `address-sources.ts`. */
import { isLoopback, isUnspecified } from '../../base/lib/index.ts';
import {
  detectNetworkMode,
  type EnvironmentFacts,
  isBehindNat,
  type NetworkMode,
  type ProbeDeps,
  type PublishedPort,
} from '../environment/index.ts';
import { acceptLocalAddress } from './address-sources.ts';
import { loopbackOnlyWarning, natWarnings, sourceWarnings } from './advertise-warnings.ts';
import { type AddressCandidate, type AddressOrigin, interfaceError, selectAddress } from './candidate-selection.ts';
import { familyOf, type InterfaceChoice } from './interface-address.ts';
import {
  type AgentPorts,
  checkPublishedPorts,
  type EnvironmentWarning,
  portKinds,
  publishedPorts,
} from './published-port-validation.ts';
import type { AdvertiseSettings } from './source-types.ts';

export interface AdvertiseDecision {
  /** Null only if `error` is set. */
  readonly address: string | null;
  /** Undefined only if `error` is set. */
  readonly origin: AddressOrigin | undefined;
  readonly why: readonly string[];
  /** Explains why no address could be chosen and which setting fixes that. */
  readonly error: string | null;
  readonly warnings: readonly EnvironmentWarning[];
  readonly mode: NetworkMode;
  readonly candidates: readonly AddressCandidate[];
  /** Host ports to advertise where they differ from the bound ones (`-p 18301:8301`). */
  readonly ports: Partial<AgentPorts>;
}

/** Returns whether a setting determines the address, in which case no probe is needed. */
export function isDecidedBySettings(settings: AdvertiseSettings, variables: ProbeDeps['variables']): boolean {
  return [settings.advertiseAddr, variables['PORTOLAN_ADVERTISE_ADDR'], settings.bindAddr].some(
    (address) => typeof address === 'string' && acceptLocalAddress(address) === undefined,
  );
}

/** @param preferred replaces the default choice among the interfaces. */
export function decideAdvertise(
  facts: EnvironmentFacts,
  settings: AdvertiseSettings,
  preferred?: InterfaceChoice,
): AdvertiseDecision {
  const network = detectNetworkMode(facts);
  const { mode } = network;
  const context = { facts, settings, preferred, network };
  const { chosen, candidates } = selectAddress((source) => source.advertise, context);
  const fallback = chosen === undefined ? loopbackFallback(facts, settings) : undefined;
  const result = chosen ?? fallback;
  return {
    address: result?.address ?? null,
    origin: result?.origin,
    why: [
      ...(result?.detail ? [result.detail] : []),
      ...(facts.container.inContainer ? [`network mode ${mode}: ${network.why}`] : []),
    ],
    error: result === undefined ? interfaceError(candidates) : null,
    warnings: [
      ...sourceWarnings(facts, candidates),
      ...(fallback === undefined ? [] : [loopbackOnlyWarning(mode)]),
      ...(result !== undefined && isBehindNat(mode) ? natWarnings(context, result) : []),
    ],
    mode,
    candidates,
    ports: result === undefined ? {} : remappedPorts(facts, result.address, settings.ports),
  };
}

/** Returns the loopback address if there is no other interface, so that a single-node agent can still run. */
function loopbackFallback(
  { interfaces }: EnvironmentFacts,
  { bindAddr }: AdvertiseSettings,
): { readonly address: string; readonly origin: AddressOrigin; readonly detail: string } | undefined {
  const loopback = interfaces.find(({ family }) => family === familyOf(bindAddr));
  if (loopback === undefined || !interfaces.every((each) => each.loopback)) return undefined;
  const { address, name } = loopback;
  return { address, origin: { kind: 'interface', name }, detail: 'loopback is the only interface' };
}

/**
 * Returns the published host ports that differ from the agent's bound ports. Other agents must use them to reach this
 * agent at `address`. The result is empty if `address` is the container's own address.
 */
export function remappedPorts(facts: EnvironmentFacts, address: string, ports: AgentPorts): Partial<AgentPorts> {
  if (isOwnAddress(facts.interfaces, address) || !isBehindNat(detectNetworkMode(facts).mode)) return {};
  const published = publishedPorts(facts) ?? [];
  const isOnAddress = ({ hostIp }: PublishedPort): boolean => hostIp === address || isUnspecified(hostIp);
  // A port may be published on several host addresses. Bindings on the advertised address are checked first, followed
  // by all bindings. That fallback is needed behind a cloud's NAT, where no binding has the advertised address.
  const checks = [published.filter(isOnAddress), published].flatMap((each) => checkPublishedPorts(each, ports));
  const remapped = portKinds.flatMap((kind) => {
    const hostPort = checks.find((check) => check.kind === kind && check.hostPort !== null)?.hostPort ?? ports[kind];
    return hostPort === ports[kind] ? [] : [[kind, hostPort] as const];
  });
  return Object.fromEntries(remapped);
}

/** Returns whether the address belongs to this network namespace, so that no NAT is involved in reaching it. */
export function isOwnAddress(interfaces: EnvironmentFacts['interfaces'], address: string): boolean {
  return isLoopback(address) || interfaces.some((each) => each.address === address);
}
