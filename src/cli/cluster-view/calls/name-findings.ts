/** Explains a name that leads to no instance, or that may mean something else than what was tested. */
import { baseNameOf, mayBelongTo, readServiceMeta } from '../../../lib/index.ts';
import { type Finding, formatList, shellQuote } from '../../../views/index.ts';
import { suggestion } from '../../typo-suggestion.ts';
import { mentions } from './callers.ts';
import type { CallTrace } from './trace-call.ts';

const httpPort = 80;

export const aboutName = ({ called }: CallTrace) =>
  ({ severity: 'critical', node: '', services: [called.service] }) as const;

const fullNameOf = (service: string, { host }: CallTrace): string => `${service}.virtual.${host?.queryTarget.domain}`;

/** Explains a name without instances, although the service has some for another project, tag or port. */
export function mismatchFinding(trace: CallTrace): Finding | undefined {
  return projectFinding(trace) ?? tagFinding(trace) ?? portFinding(trace);
}

function projectFinding(trace: CallTrace): Finding | undefined {
  const { called, meaning, cluster, from } = trace;
  const { project, projects, withShortName } = meaning;
  if (project === undefined) {
    if (
      from === undefined ||
      projects.length === 0 ||
      cluster.serviceNames.some((it) => mayBelongTo(called.service, it))
    )
      return undefined;
    return {
      ...aboutName(trace),
      code: 'short_name_of_other_project',
      cause: `The name ${called.host} belongs to the Compose project ${formatList(projects)}, and the container ${from} does not.`,
      remedy: `Start the caller under that project's name, or call ${fullNameOf(`${projects[0]}-${called.host}`, trace)}.`,
    };
  }
  if (withShortName.includes(project)) return undefined;
  // A container that is stopped or misconfigured has a more specific finding.
  const lacksLabel = cluster.reports.flatMap(({ node, status, containers }) =>
    containers
      .filter(({ compose, state }) => status === 'alive' && compose?.project === project && state === 'running')
      .filter(({ warnings = [], skipped }) => warnings.length === 0 && skipped.every(({ meant }) => meant))
      .map(({ name }) => ({ node, container: name })),
  )[0];
  return (
    lacksLabel && {
      ...aboutName(trace),
      ...lacksLabel,
      code: 'short_name_missing',
      cause: `The container ${lacksLabel.container} on ${lacksLabel.node} has no short name, so ${called.host} leads to it only from its own Docker network.`,
      remedy: shortNameRemedy,
    }
  );
}

const shortNameRemedy =
  'Give that Compose service the label SERVICE_CLUSTER_PORTS with its port, and no label that sets its name. SERVICE_ALIAS adds further names.';

function tagFinding(trace: CallTrace): Finding | undefined {
  const { service, tag } = trace.called;
  const own = trace.cluster.instances.map(({ Service }) => Service).filter((it) => mayBelongTo(service, it.Service));
  const tags = [...new Set(own.flatMap(({ Tags }) => Tags ?? []))];
  if (tag === '' || own.length === 0 || tags.some((each) => each.toLowerCase() === tag.toLowerCase())) return undefined;
  return {
    ...aboutName(trace),
    code: 'unknown_tag',
    cause: `No instance of ${service} has the tag ${tag}. ${tags.length === 0 ? 'They have no tags.' : `Their tags are ${formatList(tags)}.`}`,
    remedy: 'Correct the tag in the name, or add it to SERVICE_TAGS.',
  };
}

function portFinding(trace: CallTrace): Finding | undefined {
  const { called, isVirtual, namedPorts, cluster } = trace;
  const { service, port } = called;
  const names = cluster.instances
    .map(({ Service }) => Service.Service)
    .filter((name) => baseNameOf(name)?.toLowerCase() === service.toLowerCase());
  const common = { ...aboutName(trace), code: 'unknown_port' } as const;
  if (isVirtual && namedPorts.length > 0) {
    return {
      ...common,
      cause: `No instance of ${service} has port ${port}. The name serves only ${formatList(namedPorts.map(String))}.`,
      remedy: 'Call one of these ports, or add the port to SERVICE_CLUSTER_PORTS. To follow a call, run:',
      command: `portolan doctor ${shellQuote(`${called.host}:${namedPorts[0]}`)}`,
    };
  }
  if (names.length === 0) return undefined;
  return {
    ...common,
    cause: `The service ${service} has one name for each port. Its ports are registered as ${formatList([...new Set(names)])}.`,
    remedy: 'Call one of these names, or follow a call to it:',
    command: `portolan doctor ${shellQuote(names[0]!)}`,
  };
}

export function unknownNameFinding(trace: CallTrace): Finding {
  const { called, cluster } = trace;
  const names = cluster.serviceNames.flatMap((name) => [name, baseNameOf(name) ?? name]);
  const similar = suggestion(called.service, [...new Set(names.map((name) => name.toLowerCase()))]);
  const cause = `No service ${cluster.isFiltered ? 'that this token may read ' : ''}is named ${called.service}.`;
  const common = { ...aboutName(trace), code: 'unknown_name' } as const;
  if (similar === undefined) {
    return {
      ...common,
      cause,
      remedy: 'Start the service, or look for its container:',
      command: 'portolan ps -cluster',
    };
  }
  return {
    ...common,
    cause: `${cause} Did you mean ${similar}?`,
    remedy: 'Correct the name in the caller. To follow a call to it, run:',
    command: `portolan doctor ${shellQuote(similar)}`,
  };
}

/** Reports that the name as it was typed is not the one that was tested, or is not the same for all containers. */
export function spellingFindings(trace: CallTrace): readonly Finding[] {
  const { called, isVirtual, meaning, instances } = trace;
  if (called.kind === 'virtual' && !isVirtual) {
    return [
      {
        ...aboutName(trace),
        code: 'virtual_addresses_off',
        cause: `${called.host} does not exist on this host, because its agent runs without -virtual-addresses.`,
        remedy: `Start the agent with -virtual-addresses and -container-dns, or call ${trace.dnsName} on its registered port.`,
      },
    ];
  }
  if (meaning.project !== undefined) return shortNameFindings(trace, meaning.project);
  return instances.length === 0 ? [] : fullNameFindings(trace);
}

/** A container with one port accepts any port, so a call that is meant for another of its ports connects too. */
export function translatedPortFindings(trace: CallTrace): readonly Finding[] {
  const { called, isVirtual, instances } = trace;
  const used = instances.filter(({ isUsed }) => isUsed).map(({ instance }) => instance.Service);
  const ports = [...new Set(used.map(({ Meta, Port }) => readServiceMeta(Meta).containerPort || Port))];
  const isOwnPort = ports.includes(called.port ?? 0) || used.some(({ Port }) => Port === called.port);
  // A URL without a port is the documented way to call an HTTP service.
  if (!isVirtual || used.length === 0 || called.port === undefined || called.port === httpPort || isOwnPort) return [];
  return [
    {
      ...aboutName(trace),
      code: 'port_translated',
      severity: 'warning',
      cause: `No usable instance of ${called.service} has port ${called.port}, so the call goes to port ${formatList(ports.map(String))}.`,
      remedy: `If the caller expects another protocol or program on port ${called.port}, add that port to SERVICE_CLUSTER_PORTS.`,
    },
  ];
}

function shortNameFindings(trace: CallTrace, project: string): readonly Finding[] {
  const { called, meaning, containerCall, dnsName, from } = trace;
  if (from !== undefined) return [];
  const common = { ...aboutName(trace), severity: 'warning' } as const;
  const findings: Finding[] = [];
  if (meaning.projects.length > 1) {
    findings.push({
      ...common,
      code: 'short_name_ambiguous',
      cause: `The Compose projects ${formatList(meaning.projects)} each have the name ${called.host}. Only that of ${project} was tested.`,
      remedy: "Name the caller's container with -from.",
    });
  }
  if (!('reason' in containerCall) && containerCall.caller === undefined) {
    findings.push({
      ...common,
      code: 'short_name_of_other_project',
      cause: `The name ${called.host} resolves only in the containers of the Compose project ${project}, and none of them runs on this host.`,
      remedy: `Run this command on the caller's host. A container of another project must call ${dnsName}.`,
    });
  }
  return findings;
}

/** `doctor db` usually asks about the service. With a port, the name probably comes from the caller's configuration. */
function fullNameFindings(trace: CallTrace): readonly Finding[] {
  const { called, meaning, containerCall, dnsName, from } = trace;
  const call = 'reason' in containerCall ? undefined : containerCall;
  if (called.host.toLowerCase() === dnsName.toLowerCase() || call?.name === called.host) return [];
  const isDialed = called.port !== undefined || called.kind !== undefined;
  const named = from === undefined ? undefined : call?.caller;
  const isRelevant = named === undefined ? meaning.withShortName.length > 0 : !mentions(named, dnsName);
  if (!isDialed && !isRelevant) return [];
  const inProjects =
    meaning.withShortName.length === 0
      ? ''
      : ` In the Compose project ${formatList(meaning.withShortName)}, it is the short name of another service.`;
  const observed =
    named === undefined
      ? `Only ${dnsName} was tested. The name ${called.host} alone does not lead to this service through the agent.${inProjects}`
      : `The name ${called.host} does not resolve in the container ${named.name}, but the service has the name ${dnsName}.`;
  const hasLostShortName = meaning.projects.length > meaning.withShortName.length;
  return [
    {
      ...aboutName(trace),
      code: 'full_name_needed',
      severity: named !== undefined && isDialed ? 'critical' : 'warning',
      cause: observed,
      remedy: `Call ${dnsName}.${hasLostShortName ? ` To keep the short name instead: ${shortNameRemedy}` : ''}`,
    },
  ];
}
