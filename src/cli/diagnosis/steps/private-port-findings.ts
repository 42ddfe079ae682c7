/** Explains a call to a private port that is denied or is not made by name. */
import { type NodeService, readServiceMeta } from '../../../base/model/index.ts';
import { count, formatFullList, formatList, privatePortText, virtualNameOf } from '../../../views/index.ts';
import type { Attempt } from '../probe/system.ts';
import {
  admits,
  iccOption,
  isolatingNetworksOf,
  isPrivate,
  networkNamesOf,
  privateNetworksOf,
} from '../trace/private-access.ts';
import { domainOf } from '../trace/read-name.ts';
import { containerPortOf, portsOf } from '../trace/select-instances.ts';
import type { TracedInstance } from '../trace/instance-connections.ts';
import type { CallTrace } from '../trace/trace-call.ts';
import { adviceFor, asWarning, type Explanation } from './explanation.ts';

/** Returns the instances in use that deny the caller. A call from the host is never denied. */
export function denyingInstances({ instances, isVirtual, access, caller }: CallTrace): readonly TracedInstance[] {
  return isVirtual && access !== undefined ? instances.filter((it) => it.isUsed && !admits(it, caller)) : [];
}

/** Returns the instances in use behind one port of the name. A port that none of them has leads to all of them. */
function instancesAt({ instances, isVirtual }: CallTrace, port: number | undefined): readonly TracedInstance[] {
  const used = instances.filter(({ isUsed }) => isUsed);
  const atPort = used.filter((it) => (isVirtual ? containerPortOf(it.instance.Service) : it.endpoint.port) === port);
  return atPort.length > 0 ? atPort : used;
}

/** Names the missing network if the caller is denied. It is only a warning while an instance of the port admits it. */
export function denialFinding(trace: CallTrace, port?: number): Explanation | undefined {
  const { called, namedPorts, caller, access } = trace;
  const reached = instancesAt(trace, port);
  const denying = denyingInstances(trace).filter((it) => reached.includes(it));
  if (denying.length === 0) return undefined;
  const isPartial = denying.length < reached.length;
  const ports = portsOf(denying).map(String);
  const subject = isPartial
    ? `${denying.length} of the ${count(reached.length, 'instance')} of ${called.service} ${denying.length === 1 ? 'is' : 'are'}`
    : namedPorts.length > ports.length
      ? `Port ${formatList(ports)} of ${called.service} is`
      : `${called.service} is`;
  const phrases = new Set(denying.map(({ instance }) => privatePortText(instance.Service.Meta)!.phrase));
  const cause = `${subject} ${[...phrases].join(', or ')}. ${describeCallerNetworks(trace)}`;

  const isolating = isolatingNetworksOf(caller);
  const wanted = [...new Set(denying.flatMap((it) => privateNetworksOf(it)!))].filter((it) => !isolating.includes(it));
  const local = access!.networks.filter(({ Name = '' }) => wanted.includes(Name));
  const attach =
    wanted.length === 0
      ? `Attach both containers to a network without the option ${iccOption}=false`
      : `Attach ${caller?.sharedNetworkOwner ?? 'it'} to ${wanted.join(' or ')}`;
  const isInternal = local.length > 0 && local.length === wanted.length && local.every((it) => it.Internal === true);
  const alternative = isInternal ? ', and keep a network that is not internal' : ', if it is meant to have access';
  const absent = wanted.length > 0 && local.length === 0 ? ' This host has no such network yet.' : '';
  const inEcs = 'An ECS task cannot join such a network. If it is meant to have access, the port must not be private.';
  const remedy = adviceFor(caller, `${attach}${alternative}.${absent}`, inEcs);
  const finding = { code: 'caller_not_permitted', cause, remedy } as const;
  return isPartial ? asWarning(finding) : finding;
}

function describeCallerNetworks({ caller }: CallTrace): string {
  const name = caller?.name ?? 'A new container';
  const owner = caller?.sharedNetworkOwner;
  const subject = owner === undefined ? name : `${name} uses the network of ${owner}, which`;
  const networks = networkNamesOf(caller);
  const withoutIcc = isolatingNetworksOf(caller).map(
    (network) => ` The network ${network} has the option enable_icc=false, so it permits no calls.`,
  );
  const where = networks.length === 0 ? 'on no network' : `only on ${formatFullList(networks)}`;
  return `${subject} is ${where}.${withoutIcc.join('')}`;
}

/** Explains a failed connection to a private port's registered address, as with a `.service` name. */
export function directCallFinding(trace: CallTrace, failed: Attempt, observed: string): Explanation | undefined {
  const { target, host } = trace;
  const service = target.kind === 'cluster' ? privateServiceBehind(trace, failed) : target.privateService;
  if (service === undefined) return undefined;
  const { baseName, containerPort } = readServiceMeta(service.Meta);
  const name = virtualNameOf(baseName ?? service.Service, { domain: domainOf(host) });
  const byName = name === undefined ? 'its virtual name' : `${name}:${containerPort}`;
  const advice =
    host !== undefined && host.virtualAddresses === undefined
      ? `Start this host's agent with -virtual-addresses and -container-dns, and call ${byName}.`
      : `Call ${byName}.`;
  return {
    code: 'private_port_needs_name',
    services: [service.Service],
    cause: `${observed} ${service.Service} is ${privatePortText(service.Meta)!.phrase}. A private port accepts only calls by its virtual or short name, from its own datacenter.`,
    remedy: advice,
  };
}

function privateServiceBehind(trace: CallTrace, failed: Attempt): NodeService | undefined {
  if (trace.isVirtual) return undefined;
  const reached = instancesAt(trace, failed.port).filter(({ endpoint }) => endpoint.host === failed.host);
  return reached.every(isPrivate) ? reached[0]?.instance.Service : undefined;
}

/** Reports the private ports to which this command could not connect itself. */
export function untestedPrivateFinding(trace: CallTrace): Explanation | undefined {
  const { instances, called, host } = trace;
  if (!instances.some((it) => it.isUsed && isPrivate(it) && it.attempt === undefined)) return undefined;
  const why =
    host === undefined
      ? 'the token lacks agent:read'
      : "this command does not run in the network of the agent's host, or cannot query its DNS server";
  return {
    code: 'caller_not_tested',
    cause: `The private instances of ${called.service} were not tested directly, because ${why}.`,
    remedy: "Run the command in the agent's container on the caller's host, with a token that has agent:read.",
  };
}
