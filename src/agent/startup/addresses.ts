/**
 * The two addresses of an agent: its own, which the pool, the catalog and DNS name, and that of what its host publishes,
 * which services get. Outside a container they are one.
 */
import type { Config } from '../../config/index.ts';
import {
  type AdvertiseDecision,
  collectFacts,
  decideAdvertise,
  decideHostAddress,
  describeHostAddress,
  type EnvironmentFacts,
  type HostAddressDecision,
  type HostAddressSettings,
  HostAddressWatch,
  isDecidedBySettings,
  isHostAddressGiven,
  type ProbePorts,
} from '../../environment/index.ts';
import type { Logger } from '../../interfaces/index.ts';

export interface Addresses {
  readonly facts: EnvironmentFacts;
  readonly nodeAddress: string;
  readonly advertise: AdvertiseDecision;
  /** Where what the host publishes is reached; its first answer may be missing until it has been started. */
  readonly hostAddress: HostAddressWatch;
}

/**
 * Asks what is around us, as far as the configuration leaves it open.
 * @throws Error when this agent has no address, with what to set
 */
export async function findAddresses(config: Config, probes: ProbePorts, logger: Logger): Promise<Addresses> {
  const { bind, advertise: advertiseAddr } = config.addresses;
  const { serfLan, serfWan, server } = config.ports;
  const nodeSettings = { advertiseAddr, bindAddr: bind, ports: { serfLan, serfWan, server } };
  const hostSettings: HostAddressSettings = { advertiseAddr, bindAddr: bind, gossipPort: serfLan };
  const options = {
    decided: isDecidedBySettings(nodeSettings, definedOnly(probes.variables)),
    metadata: 'auto',
    gossipPort: serfLan,
    ...(usesHostAddress(config) ? { hostAddress: hostSettings } : {}),
  } as const;
  const facts = await collectFacts(probes, options);
  const advertise = decideAdvertise(facts, nodeSettings);
  if (advertise.address === null) throw new Error(advertise.error ?? 'no address to advertise');
  const first = decideHostAddress(facts, hostSettings);
  const hostAddress = new HostAddressWatch({
    first,
    ...(!isHostAddressGiven(first) && {
      decide: async () => decideHostAddress(await collectFacts(probes, { ...options, patient: true }), hostSettings),
    }),
    clock: probes.clock,
    logger,
  });
  return { facts, nodeAddress: advertise.address, advertise, hostAddress };
}

/** Whether any service is registered with the host's address: containers with the host's network are, whatever is set. */
export function usesHostAddress({ registrator }: Config): boolean {
  return registrator.enabled !== false && (registrator.ip === '' || registrator.internal);
}

/** Whether published ports are registered with the host's address. */
export function registersPorts({ registrator }: Config): boolean {
  return registrator.enabled !== false && registrator.ip === '' && !registrator.internal;
}

/** For the banner: the address that services of containers get; undefined where none are registered. */
export function describeServiceAddress({ registrator }: Config, hostAddress: HostAddressDecision): string | undefined {
  if (registrator.enabled === false) return undefined;
  if (registrator.internal) return "the containers' own (registrator: internal)";
  return registrator.ip === '' ? describeHostAddress(hostAddress) : `${registrator.ip} (registrator: ip)`;
}

function definedOnly(variables: ProbePorts['variables']): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(variables).filter((entry): entry is [string, string] => entry[1] !== undefined),
  );
}
