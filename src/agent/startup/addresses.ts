/**
 * Determines the agent's two addresses. The node address appears in gossip, the catalog and DNS. The host address is
 * where published ports are reachable, and services are registered with it. Outside a container the two are equal.
 */
import { type Config, isEcsTaskSidecar } from '../../config/index.ts';
import {
  type AdvertiseDecision,
  type AgentPorts,
  collectFacts,
  collectStartupFacts,
  decideAdvertise,
  decideHostAddress,
  describeHostAddress,
  type EnvironmentFacts,
  type HostAddressDecision,
  type HostAddressSettings,
  HostAddressWatch,
  type HostInterface,
  isDecidedBySettings,
  isHostAddressConfigured,
  isOwnAddress,
  type ProbeDeps,
  remappedPorts,
} from '../../environment/index.ts';
import type { Logger } from '../../interfaces/index.ts';

export interface Addresses {
  readonly facts: EnvironmentFacts;
  readonly nodeAddress: string;
  readonly advertise: AdvertiseDecision;
  /**
   * The ports at which other agents reach this one at its LAN and WAN addresses. They differ from the bound ports if
   * the agent's container publishes them on other host ports.
   */
  readonly advertisedPorts: Readonly<Record<'lan' | 'wan', AgentPorts>>;
  /**
   * Tracks the host address at which published ports are reachable. The address may be unknown until
   * `hostAddress.start` has been called.
   */
  readonly hostAddress: HostAddressWatch;
}

/**
 * Probes the environment for the addresses that the configuration does not set.
 * @throws Error naming the setting to use if no address is found.
 */
export async function findAddresses(config: Config, probes: ProbeDeps, logger: Logger): Promise<Addresses> {
  const { bind, advertise: advertiseAddr, advertiseWan } = config.addresses;
  const { serfLan, serfWan, server } = config.ports;
  const nodeSettings = { advertiseAddr, bindAddr: bind, ports: { serfLan, serfWan, server } };
  const hostSettings: HostAddressSettings = { advertiseAddr, bindAddr: bind, gossipPort: serfLan };
  const options = {
    decided: isDecidedBySettings(nodeSettings, definedOnly(probes.variables)),
    metadata: 'auto',
    gossipPort: serfLan,
    ...(usesHostAddress(config) ? { hostAddress: hostSettings } : {}),
  } as const;
  const needsPorts = [advertiseAddr ?? probes.variables['PORTOLAN_ADVERTISE_ADDR'], advertiseWan].some(
    (address) => address && !isOwnAddress(probes.interfaces(), address),
  );
  const facts = await collectStartupFacts(probes, { ...options, needsPorts }, logger);
  const advertise = decideAdvertise(facts, nodeSettings);
  if (advertise.address === null) throw new Error(advertise.error ?? 'no address to advertise');
  const first = decideHostAddress(facts, hostSettings);
  const hostAddress = new HostAddressWatch({
    first,
    ...(!isHostAddressConfigured(first) && {
      decide: async (usedInterfaces: readonly HostInterface[]) =>
        decideHostAddress(await collectFacts(probes, { ...options, waitLonger: true }), hostSettings, usedInterfaces),
    }),
    clock: probes.clock,
    logger,
  });
  const { ports } = nodeSettings;
  const advertisedPorts = {
    lan: { ...ports, ...advertise.ports },
    wan: { ...ports, ...remappedPorts(facts, advertiseWan ?? advertise.address, ports) },
  };
  return { facts, nodeAddress: advertise.address, advertise, advertisedPorts, hostAddress };
}

/**
 * Replaces the bind address `0.0.0.0` with `::` if the node address is an IPv6 address of a local interface. A socket
 * on `0.0.0.0` accepts only IPv4, so other agents could not reach the node address. A socket on `::` accepts both.
 */
export function withReachableBindAddresses(config: Config, { facts, nodeAddress }: Addresses): Config {
  if (!facts.interfaces.some(({ address, family }) => family === 6 && address === nodeAddress)) return config;
  const dualStack = (address: string): string => (address === '0.0.0.0' ? '::' : address);
  const { bind, serfLan, serfWan } = config.addresses;
  const listeners = { bind: dualStack(bind), serfLan: dualStack(serfLan), serfWan: dualStack(serfWan) };
  return { ...config, addresses: { ...config.addresses, ...listeners } };
}

/**
 * Whether the registrator needs the host's address for any service. It does even with the `internal` setting, because
 * containers in the host network have no address of their own.
 */
export function usesHostAddress(config: Config): boolean {
  const { registrator } = config;
  return !isEcsTaskSidecar(config) && registrator.enabled !== false && (registrator.ip === '' || registrator.internal);
}

/** Whether published ports are registered with the host's address. */
export function registersPorts(config: Config): boolean {
  return usesHostAddress(config) && !config.registrator.internal;
}

/** Describes the address of container services for the banner. Returns undefined if the registrator is disabled. */
export function describeServiceAddress(config: Config, hostAddress: HostAddressDecision): string | undefined {
  const { registrator } = config;
  if (registrator.enabled === false) return undefined;
  if (isEcsTaskSidecar(config) && registrator.ip === '') return "the task's address (ECS task metadata)";
  if (registrator.internal) return "each container's address (registrator: internal)";
  return registrator.ip === '' ? describeHostAddress(hostAddress) : `${registrator.ip} (registrator: ip)`;
}

function definedOnly(variables: ProbeDeps['variables']): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(variables).filter((entry): entry is [string, string] => entry[1] !== undefined),
  );
}
