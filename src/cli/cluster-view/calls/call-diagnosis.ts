/** Decides whether calls to a name work, and puts the causes in order, for `doctor NAME`. */
import type { AgentClient } from '../../../api-client/index.ts';
import { everydayTokens } from '../../../model/index.ts';
import {
  absenceFindings,
  asSentence,
  count,
  criticalFirst,
  type Finding,
  findingsOf,
  formatList,
  isNodeDown,
} from '../../../views/index.ts';
import type { Diagnosis } from '../diagnosis.ts';
import { explainDownNodes } from '../probes.ts';
import { callDetails } from './call-details.ts';
import { connectionFinding, exclusionFinding, hostFindings, observedCallFindings } from './connection-findings.ts';
import type { ContainerOptions } from './container-path.ts';
import {
  aboutName,
  mismatchFinding,
  spellingFindings,
  translatedPortFindings,
  unknownNameFinding,
} from './name-findings.ts';
import { bypassesAgent, containerAt, pathFindings } from './path-findings.ts';
import { type CallTrace, type ContainerCall, traceCall } from './trace-call.ts';
import type { TracedInstance } from './trace-instances.ts';

const asWarning = (finding: Finding): Finding => ({ ...finding, severity: 'warning' });

export async function diagnoseCall(agent: AgentClient, text: string, options: ContainerOptions): Promise<Diagnosis> {
  const trace = await traceCall(agent, text, options);
  const nowMs = Date.now();
  const judgement = judgeCall(trace, await instanceFindings(trace, nowMs));
  return { ...judgement, ...callDetails(trace, nowMs) };
}

type Judgement = Pick<Diagnosis, 'verdict' | 'hasFailed' | 'findings'>;

/** The real call decides wherever one was made. @param ofInstances what the catalog and the reports show. */
export function judgeCall(trace: CallTrace, ofInstances: readonly Finding[]): Judgement {
  const { instances, containerCall } = trace;
  const call = 'reason' in containerCall ? undefined : containerCall;
  const attempts = call?.attempts ?? trace.hostAttempts;
  const successes = attempts.filter(({ result }) => result === 'connected').length;
  const hasSucceeded = attempts.length > 0 && successes === attempts.length;
  if (call !== undefined && hasSucceeded && bypassesAgent(trace)) return judgeBypass(trace, call, ofInstances);

  const used = instances.filter(({ isUsed }) => isUsed);
  const reachable = used.filter(({ connection = 'connected' }) => connection === 'connected');
  // A rule may block the host's own connections, and not those of its containers.
  const isOnlyHostBlocked = call !== undefined && hasSucceeded && reachable.length === 0;
  const hasNoPath = call?.addresses.length === 0 || (attempts.length > 0 && successes === 0);
  const working = hasNoPath ? [] : isOnlyHostBlocked ? used : reachable;
  const ofConnections = used.flatMap((each) => connectionFinding(each, trace) ?? []);
  const ofUnused = instances.flatMap((each) => (each.isUsed ? [] : (connectionFinding(each, trace) ?? [])));
  // A container that is reached through Docker's own DNS needs no registration.
  const isDirect =
    call !== undefined && instances.length === 0 && bypassesAgent(trace) && containerAt(call) !== undefined;
  const ofOthers = isDirect ? [] : [...ofUnused, ...ofInstances];
  const findings = criticalFirst([
    ...hostFindings(trace, working.length > 0),
    ...spellingFindings(trace),
    ...pathFindings(trace),
    ...(isOnlyHostBlocked ? ofConnections.map(asWarning) : ofConnections),
    // While an instance gets calls, the failure of another container or node is only a warning.
    ...(reachable.length > 0 || isOnlyHostBlocked ? ofOthers.map(asWarning) : ofOthers),
    ...translatedPortFindings(trace),
    ...observedCallFindings(trace),
    ...gapFindings(trace),
  ]);
  const name = trace.meaning.project === undefined ? trace.called.service : trace.called.host;
  const isCertain = (working.length === 0 && trace.catalogError === undefined) || findings.some(isWrongName);
  if (isCertain || working.length === 0 || successes < attempts.length || findings.some(isCritical)) {
    return { verdict: `Calls to ${name} ${isCertain ? 'fail' : 'can fail'}:`, hasFailed: true, findings };
  }
  const reached = `Calls to ${name} reach ${working.length} of ${count(instances.length, 'instance')}.`;
  const limit = limitOf(working);
  const verdict =
    limit === undefined ? `${findings.length === 0 ? 'No problems found. ' : ''}${reached}` : `${reached} ${limit}`;
  return { verdict, hasFailed: false, findings };
}

const isCritical = ({ severity }: Finding): boolean => severity === 'critical';

/** These findings mean that the tested name works, but the typed one does not. */
const isWrongName = (finding: Finding): boolean =>
  isCritical(finding) && (finding.code === 'full_name_needed' || finding.code === 'virtual_addresses_off');

/** The kernel accepts connections for a program that is frozen or responds with errors, and only a check reveals that. */
function limitOf(working: readonly TracedInstance[]): string | undefined {
  const isChecked = ({ instance: { Service, Checks }, health }: TracedInstance): boolean =>
    health.state !== 'unchecked' &&
    !Checks.filter(({ ServiceID }) => ServiceID === Service.ID).every(({ Type }) => Type === 'tcp');
  if (working.some(({ connection }) => connection === undefined))
    return 'Not all of them could be tested with a TCP connection.';
  return working.every(isChecked)
    ? undefined
    : 'Whether the program responds is unknown, because no health check sends it a request.';
}

/** Judges a call that succeeds without the agent. Only the container that it reaches can still make it fail. */
function judgeBypass(trace: CallTrace, call: ContainerCall, ofInstances: readonly Finding[]): Judgement {
  const { host, instances } = trace;
  const reached = containerAt(call);
  const findings = criticalFirst([
    ...(instances.length === 0 ? [] : ofInstances).map((finding) =>
      finding.code === 'check_failing' && finding.node === host?.name && finding.container === reached?.name
        ? finding
        : asWarning(finding),
    ),
    ...pathFindings(trace),
    ...observedCallFindings(trace),
  ]);
  const { host: name } = trace.called;
  if (findings.some(isCritical)) return { verdict: `Calls to ${name} can fail:`, hasFailed: true, findings };
  const destination = reached ? `the container ${reached.name}` : formatList(call.addresses);
  return { verdict: `Calls to ${name} reach ${destination} without the agent.`, hasFailed: false, findings };
}

async function instanceFindings(trace: CallTrace, nowMs: number): Promise<readonly Finding[]> {
  const { cluster, catalogError, members } = trace;
  if (catalogError !== undefined) {
    const cause = `The instances are unknown, because the catalog cannot be read: ${catalogError}`;
    const advice = { remedy: 'For the reason, run:', command: 'portolan doctor' };
    return [{ ...aboutName(trace), code: 'cluster_unreadable', cause, ...advice }];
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
  const mismatch = mismatchFinding(trace);
  if (mismatch !== undefined) return [mismatch, ...found.map(asWarning)];
  const explained = [...found, ...absenceFindings(trace.called.service, cluster.reports, found, nowMs)];
  return explained.length > 0 ? explained.map((it) => ({ ...it, severity: 'critical' })) : [unknownNameFinding(trace)];
}

/** Says what could not be examined, if that may hide the cause. */
function gapFindings(trace: CallTrace): Finding[] {
  const { host, cluster, instances } = trace;
  const common = { ...aboutName(trace), code: 'host_unknown', severity: 'warning' } as const;
  if (host === undefined) {
    const remedy = `Pass a token such as ${everydayTokens.viewer.file} in CONSUL_HTTP_TOKEN or with -token.`;
    return [
      {
        ...common,
        cause: "The token lacks agent:read, so containers, crashes and the agent's DNS server were not examined.",
        remedy,
      },
    ];
  }
  if (instances.some(({ isUsed }) => isUsed)) return [];
  const remedy = 'Run "portolan ps" on the host where the service should run.';
  return cluster.reportsGap === '' ? [] : [{ ...common, cause: asSentence(cluster.reportsGap), remedy }];
}
