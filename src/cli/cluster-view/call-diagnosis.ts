/** Explains why calls to a name fail, for `doctor NAME`. */
import type { AgentClient } from '../../api-client/index.ts';
import { problemKindOf } from '../../interfaces/index.ts';
import { baseNameOf, readServiceMeta } from '../../lib/index.ts';
import { everydayTokens } from '../../model/index.ts';
import {
  absenceFindings,
  asSentence,
  containerOfInstance,
  count,
  criticalFirst,
  describeReportAge,
  describeVirtualAddress,
  type Finding,
  findingsOf,
  formatDuration,
  formatList,
  isNodeDown,
  logsCommand,
  problemFinding,
  shellQuote,
} from '../../views/index.ts';
import { suggestion } from '../typo-suggestion.ts';
import type { Diagnosis } from './diagnosis.ts';
import { explainDownNodes } from './probes.ts';
import { type CallTrace, traceCall, type TracedInstance } from './trace-call.ts';

export async function diagnoseCall(agent: AgentClient, text: string): Promise<Diagnosis> {
  const trace = await traceCall(agent, text);
  const { called, dnsName, lookup, virtualAddress, instances } = trace;
  const nowMs = Date.now();
  const used = instances.filter(({ isUsed }) => isUsed);
  const working = used.filter(({ connection }) => connection === undefined || connection === 'connected');
  const blocking = [
    ...localFindings(trace, working.length > 0),
    ...used.flatMap((each) => connectionFinding(each, trace) ?? []),
  ];
  // While calls work, the failure of a container or node is only a warning.
  const others = (await instanceFindings(trace, nowMs)).map((finding): Finding =>
    working.length > 0 ? { ...finding, severity: 'warning' } : finding,
  );
  const findings = criticalFirst([...blocking, ...others, ...gapFindings(trace)]);
  const hasFailed = working.length === 0 || findings.some(({ severity }) => severity === 'critical');
  const reached = `${working.length} of ${count(instances.length, 'instance')}`;
  const verdict = !hasFailed
    ? `${findings.length === 0 ? 'No problems found. ' : ''}Calls to ${called.service} reach ${reached}.`
    : `Calls to ${called.service} ${working.length === 0 && trace.catalogError === undefined ? 'fail' : 'can fail'}:`;
  const rows = instances.map((each) => instanceRow(each, trace));
  return {
    verdict,
    hasFailed,
    findings,
    sections: {
      Name: describeName(trace).map((line) => [line]),
      Instances: rows.map(({ node, container, id, image, target, connection, state, check }) => [
        node,
        container ?? id,
        image ?? 'image unknown',
        target,
        connection ?? 'not tried',
        check === '' ? state : `${state}: ${check}`,
      ]),
      'Recent restarts': restartRows(trace, nowMs),
      Reports: reportRows(trace),
    },
    details: {
      name: dnsName,
      addresses: lookup?.addresses ?? null,
      connections: virtualAddress?.connections ?? null,
      instances: rows,
    },
  };
}

async function instanceFindings(trace: CallTrace, nowMs: number): Promise<readonly Finding[]> {
  const { called, cluster, catalogError, members } = trace;
  if (catalogError !== undefined) {
    const cause = `The instances are unknown, because the catalog cannot be read: ${catalogError}`;
    return [
      {
        ...aboutName(trace),
        code: 'cluster_unreadable',
        cause,
        remedy: 'For the reason, run:',
        command: 'portolan doctor',
      },
    ];
  }
  const instances = trace.instances.map(({ instance }) => instance);
  const down = new Set(instances.filter(({ Checks }) => isNodeDown(Checks)).map(({ Node }) => Node.Node));
  const found = [
    ...findingsOf(instances, cluster.reports, nowMs),
    ...(await explainDownNodes(
      cluster.nodes.filter(({ Node }) => down.has(Node)),
      members,
    )),
    ...trace.instances.filter(({ excluded }) => excluded !== '').map(exclusionFinding),
  ];
  if (instances.length > 0) return found;
  const mismatch = selectionFinding(trace);
  if (mismatch !== undefined) return [mismatch, ...found];
  const explained = [
    ...found.map((finding): Finding => ({ ...finding, severity: 'critical' })),
    ...absenceFindings(called.service, cluster.reports, found, nowMs),
  ];
  return explained.length > 0 ? explained : [unknownNameFinding(trace)];
}

const aboutName = ({ called }: CallTrace) => ({ severity: 'critical', node: '', services: [called.service] }) as const;

/** Explains a service that has instances, but none with the tag or port of the call. */
function selectionFinding(trace: CallTrace): Finding | undefined {
  const { service, tag, port } = trace.called;
  const own = trace.cluster.instances.map(({ Service }) => Service).filter((it) => it.Service.startsWith(service));
  if (tag !== '' && own.some(({ Service }) => Service === service)) {
    const tags = [...new Set(own.flatMap(({ Tags }) => Tags ?? []))];
    const known = tags.length === 0 ? 'They have no tags.' : `Their tags are ${formatList(tags)}.`;
    return {
      ...aboutName(trace),
      code: 'unknown_tag',
      cause: `No instance of ${service} has the tag ${tag}. ${known}`,
      remedy: 'Correct the tag in the name, or add it to SERVICE_TAGS.',
    };
  }
  const names = [...new Set(own.map(({ Service }) => Service))].filter((name) => baseNameOf(name) === service);
  if (names.length === 0) return undefined;
  const isByPort = port !== undefined && own.some(({ Meta }) => readServiceMeta(Meta).baseName === service);
  const mismatch = isByPort
    ? `No instance of ${service} has port ${port}.`
    : `The service ${service} has one name for each port.`;
  return {
    ...aboutName(trace),
    code: 'unknown_port',
    cause: `${mismatch} Its ports are registered as ${formatList(names)}.`,
    remedy: 'Call one of these names, or follow a call to it:',
    command: `portolan doctor ${shellQuote(names[0]!)}`,
  };
}

function unknownNameFinding(trace: CallTrace): Finding {
  const { called, cluster, host, dnsName } = trace;
  const names = cluster.serviceNames.flatMap((name) => [name, baseNameOf(name) ?? name]);
  const similar = suggestion(called.service, [...new Set(names.map((name) => name.toLowerCase()))]);
  // The agent remembers where it last saw an instance, also after the reports have forgotten the container.
  const lastSeen = host?.problems.find(({ code, subject }) => code === 'name_without_instance' && subject === dnsName);
  const cause = `No service ${cluster.isFiltered ? 'that this token may read ' : ''}is named ${called.service}.${lastSeen === undefined ? '' : ` ${lastSeen.cause}`}`;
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
    remedy: "Correct the name in the caller, or in the container's SERVICE_NAME. To follow a call to it, run:",
    command: `portolan doctor ${shellQuote(similar)}`,
  };
}

function exclusionFinding({ instance: { Node, Service }, excluded }: TracedInstance): Finding {
  return {
    code: 'instance_excluded',
    severity: 'critical',
    node: Node.Node,
    services: [Service.Service],
    cause: `The instance ${Service.ID} on ${Node.Node} gets no calls from this host. ${excluded}`,
    remedy: 'To see where its address comes from, run:',
    command: `portolan ps ${shellQuote(Service.Service)}`,
  };
}

function connectionFinding(traced: TracedInstance, trace: CallTrace): Finding | undefined {
  const { instance, health, target, connection } = traced;
  // The finding about the node explains an instance that is only the last resort.
  if (connection === undefined || connection === 'connected' || isNodeDown(instance.Checks)) return undefined;
  const { node, container, id } = instanceRow(traced, trace);
  const port = target.slice(target.lastIndexOf(':') + 1);
  const common = { severity: 'critical', node, services: [instance.Service.Service] } as const;
  const subject = `The instance ${container ?? id} on ${node}`;
  const isChecked = health.state !== 'unchecked';
  const result = { refused: 'is refused', 'timed out': 'times out', unreachable: 'finds no route' }[connection];
  const attempt = `a connection from this host to ${target} ${result}`;
  if (connection === 'refused' && !isChecked) {
    return {
      ...common,
      code: 'connection_refused',
      cause: `${subject} has no check, and ${attempt}. Its program does not listen there, or a firewall rejects the connection.`,
      ...(container === null
        ? { remedy: `Check the program and the firewall on ${node}.` }
        : {
            remedy: `Check that it listens on 0.0.0.0, and read its logs on ${node}:`,
            command: logsCommand(container),
          }),
    };
  }
  return {
    ...common,
    code: 'instance_unreachable',
    cause: `${subject} ${isChecked ? 'passes its check' : 'is registered'}, but ${attempt}. A firewall probably blocks it, unless the instance or its host has only just failed.`,
    remedy: `Allow TCP port ${port} from this host in the firewall of ${node}, including its DOCKER-USER chain, and in any security group.`,
  };
}

/** Returns the problems of this host that keep calls from reaching any instance. */
function localFindings(trace: CallTrace, hasWorkingInstance: boolean): Finding[] {
  const { host, lookup, dnsName } = trace;
  const problems = (host?.problems ?? [])
    .filter(({ code }) => problemKindOf(code)?.affectsCalls === 'all')
    .map((problem) => problemFinding(problem, host?.name ?? ''));
  const hasFailed = lookup?.error === 'NXDOMAIN' || lookup?.error === 'SERVFAIL';
  if (!hasFailed || !hasWorkingInstance || problems.length > 0) return problems;
  return [
    {
      ...aboutName(trace),
      code: 'lookup_failed',
      cause: `The service has an instance, but this agent's DNS server responds to ${dnsName} with ${lookup.error}.`,
      remedy: "Check that the agent's DNS token may read the service and its nodes, and read the agent's log.",
    },
  ];
}

/** Says what could not be examined, if that may hide the cause. */
function gapFindings(trace: CallTrace): Finding[] {
  const { host, cluster, instances } = trace;
  if (instances.some(({ isUsed }) => isUsed)) return [];
  const common = { ...aboutName(trace), code: 'host_unknown', severity: 'warning' } as const;
  if (host === undefined) {
    const remedy = `Pass a token such as ${everydayTokens.viewer.file} in CONSUL_HTTP_TOKEN or with -token.`;
    return [{ ...common, cause: 'The token lacks agent:read, so containers and crashes are hidden.', remedy }];
  }
  const remedy = 'Run "portolan ps" on the host where the service should run.';
  return cluster.reportsGap === '' ? [] : [{ ...common, cause: asSentence(cluster.reportsGap), remedy }];
}

function describeName({ dnsName, lookup, virtualAddress, host, called }: CallTrace): readonly string[] {
  if (virtualAddress !== undefined) return describeVirtualAddress(virtualAddress).slice(0, 1);
  const result =
    lookup === undefined
      ? 'was not looked up'
      : lookup.error === undefined
        ? `resolves to ${formatList(lookup.addresses)}`
        : `does not resolve: ${lookup.error}`;
  const isOff = host !== undefined && host.virtualAddresses === undefined && !called.isDirect;
  return [`${dnsName} ${result}.`, ...(isOff ? ['This agent runs without -virtual-addresses.'] : [])];
}

function instanceRow({ instance, health, target, connection, isUsed }: TracedInstance, { cluster }: CallTrace) {
  const { Node, Service } = instance;
  const report = cluster.reports.find(({ node }) => node === Node.Node);
  const container = containerOfInstance(Service, report);
  return {
    node: Node.Node,
    id: Service.ID,
    service: Service.Service,
    container: container?.name ?? null,
    image: container?.image ?? null,
    state: health.label,
    check: health.line.trim(),
    target,
    getsCalls: isUsed,
    connection: connection ?? null,
  };
}

/** Lists the failures from which a container has recovered, because they explain calls that failed earlier. */
function restartRows({ cluster }: CallTrace, nowMs: number): (readonly string[])[] {
  return cluster.reports.flatMap(({ node, exits }) =>
    exits
      .filter(({ hasRestarted, cause }) => hasRestarted && cause !== 'stopped')
      .map(({ container, cause, exitCode, at }) => [
        node,
        container,
        `${cause} ${formatDuration(nowMs - at)} ago, with exit code ${exitCode}`,
      ]),
  );
}

function reportRows({ cluster }: CallTrace): (readonly string[])[] {
  const reportOf = new Map(cluster.reports.map((report) => [report.node, report]));
  return cluster.nodes.map(({ Node }) => {
    const report = reportOf.get(Node);
    return [Node, report === undefined ? 'unknown' : describeReportAge(report)];
  });
}
