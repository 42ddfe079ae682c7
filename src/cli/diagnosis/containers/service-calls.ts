/** Follows the calls to the services of the containers that the user has named. */
import type { AgentClient } from '../../../api-client/index.ts';
import { baseNameOf, serviceNameDnsProblem } from '../../../base/model/index.ts';
import { formatList } from '../../../views/index.ts';
import type { Host } from '../../host-view/index.ts';
import { type CallDiagnosis, diagnoseCall } from '../call-diagnosis.ts';
import { serviceCall } from '../trace/called-name.ts';
import type { TraceOptions } from '../trace/container-path.ts';
import type { NamedContainer } from './named-containers.ts';

/** The maximum number of services that are followed. Each one needs a short-lived container. */
const followedMax = 4;

export interface ServiceCalls {
  readonly calls: readonly CallDiagnosis[];
  /** The sentences about the services that have no call. */
  readonly notes: readonly string[];
}

export async function followServices(
  agent: AgentClient,
  host: Host,
  registered: readonly NamedContainer[],
  options: TraceOptions,
): Promise<ServiceCalls> {
  const services = serviceNamesOf(registered, host);
  const containerIds = new Set(registered.map(({ container }) => container.id));
  const followed: { readonly service: string; readonly call: CallDiagnosis }[] = [];
  // Concurrent tests would exceed the number of containers whose sockets an agent reads at once.
  for (const service of services.slice(0, followedMax)) {
    const call = await diagnoseCall(agent, { host, called: serviceCall(service), containerIds }, options);
    followed.push({ service, call: serviceNameDnsProblem(service) === undefined ? call : withoutNameFault(call) });
  }
  // Many projects publish a port that their program does not use. The test of a virtual name skips such a port too.
  const hasOpenPort = followed.some(({ call }) => call.port === 'open');
  const unused = followed.filter(({ call }) => call.port === 'unused' || (hasOpenPort && call.port === 'closed'));
  const untested = services.slice(followedMax);
  return {
    calls: followed.filter((each) => !unused.includes(each)).map(({ call }) => call),
    notes: [
      ...unused.map(({ service }) => `The service ${service} was skipped, because its port is unused.`),
      ...(untested.length === 0 ? [] : [`The calls to ${formatList(untested)} were not tested.`]),
    ],
  };
}

/** A virtual name covers the services `NAME-PORT`, so that one call tests them all. */
function serviceNamesOf(registered: readonly NamedContainer[], host: Host): readonly string[] {
  const names = registered.flatMap(({ container: { services } }) =>
    services.map(({ name, containerPort }) => {
      const base = baseNameOf(name);
      const isSuffixed = base !== undefined && `${base}-${containerPort}` === `${name}/tcp`;
      return isSuffixed && host.virtualAddresses !== undefined ? base : name;
    }),
  );
  return [...new Set(names)];
}

/** A container works even if DNS cannot serve the name that was derived for it. */
function withoutNameFault(call: CallDiagnosis): CallDiagnosis {
  const findings = call.findings.map((it) =>
    it.code === 'lookup_failed' ? { ...it, severity: 'warning' as const } : it,
  );
  return { ...call, findings };
}
