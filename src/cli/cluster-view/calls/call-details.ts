/** Describes what `doctor NAME` has examined, as tables and for scripts. */
import {
  containerOfInstance,
  describeReportAge,
  describeVirtualAddress,
  formatDuration,
  formatList,
} from '../../../views/index.ts';
import type { Diagnosis } from '../diagnosis.ts';
import { describeCaller } from './path-findings.ts';
import type { CallTrace } from './trace-call.ts';
import { targetOf, type TracedInstance } from './trace-instances.ts';

export function callDetails(trace: CallTrace, nowMs: number): Pick<Diagnosis, 'sections' | 'details'> {
  const { dnsName, lookup, virtualAddress, containerCall: call, meaning } = trace;
  const rows = trace.instances.map((each) => instanceRow(each, trace));
  return {
    sections: {
      Test: describeTest(trace).map((line) => [line]),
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
      project: meaning.project ?? null,
      addresses: lookup?.addresses ?? null,
      connections: virtualAddress?.connections ?? null,
      instances: rows,
      containerCall:
        'reason' in call
          ? null
          : {
              container: call.caller?.name ?? null,
              name: call.name,
              addresses: call.addresses,
              attempts: call.attempts,
            },
    },
  };
}

function describeTest({ containerCall: call, from }: CallTrace): readonly string[] {
  const limit = 'No data was sent to the program, so its protocol, TLS, passwords and large responses were not tested.';
  const others = from === undefined ? ['To test the settings of a specific container, add -from CONTAINER.'] : [];
  if ('reason' in call)
    return [`Only the host's path was tested, because ${call.reason.replace(/\.$/, '')}.`, limit, ...others];
  const resolved = call.addresses.length === 0 ? 'does not resolve' : `resolves to ${formatList(call.addresses)}`;
  const results = call.attempts.map((attempt) => `${targetOf(attempt)} ${attempt.result}`);
  const connections = results.length === 0 ? 'No connection was tried.' : `Connections: ${formatList(results)}.`;
  return [`In ${describeCaller(call)}, ${call.name} ${resolved}. ${connections}`, limit, ...others];
}

function describeName({ dnsName, lookup, virtualAddress, host, called, meaning }: CallTrace): readonly string[] {
  const short =
    meaning.project === undefined
      ? []
      : [`In the Compose project ${meaning.project}, ${called.host} stands for ${called.service}.`];
  if (virtualAddress !== undefined) return [...short, describeVirtualAddress(virtualAddress)[0]!];
  const result =
    lookup === undefined
      ? 'was not looked up'
      : lookup.error === undefined
        ? `resolves to ${formatList(lookup.addresses)}`
        : `does not resolve: ${lookup.error}`;
  const isOff = host !== undefined && host.virtualAddresses === undefined && called.kind !== 'service';
  return [...short, `${dnsName} ${result}.`, ...(isOff ? ['This agent runs without -virtual-addresses.'] : [])];
}

function instanceRow({ instance, health, endpoint, connection, isUsed }: TracedInstance, { cluster }: CallTrace) {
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
    target: targetOf(endpoint),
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
