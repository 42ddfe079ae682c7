/**
 * Judges the containers that the user has named, for `doctor NAME`. The calls to their registered TCP services are
 * followed. Any other container is judged by its state alone, and no connection is made.
 */
import type { AgentClient } from '../../../api-client/index.ts';
import { isBroken } from '../../../base/model/index.ts';
import type { RegistratorView } from '../../../http/index.ts';
import { criticalFirst, faultFinding } from '../../../views/index.ts';
import type { Host } from '../../host-view/index.ts';
import { collectEvidence, type Mention } from './add-evidence.ts';
import type { Diagnosis } from '../diagnosis.ts';
import type { TraceOptions } from '../trace/container-path.ts';
import { type JudgedContainers, summarizeContainers } from './container-summary.ts';
import type { NamedContainer } from './named-containers.ts';
import { judgeUnregistered, type OwnVerdict } from './own-verdict.ts';
import { followServices } from './service-calls.ts';

/** The maximum number of containers that are inspected. A Compose service rarely has more on one host. */
const inspectedMax = 50;
/** The time limit for inspecting them, in ms. Without the result, the agent's report decides. */
const inspectTimeoutMs = 10_000;

type WordedFinding = Diagnosis['findings'][number];

export async function diagnoseContainers(
  agent: AgentClient,
  question: Pick<JudgedContainers, 'host' | 'called' | 'named'>,
  options: TraceOptions,
): Promise<Diagnosis> {
  const { host, named } = question;
  const registered = named.filter(
    ({ container, report }) => container.services.length > 0 && report.status === 'alive',
  );
  const others = named.filter((it) => !registered.includes(it));
  const [followed, own] = await Promise.all([
    followServices(agent, host, registered, options),
    judgeOthers(agent, others, host, options),
  ]);

  const ofCalls = followed.calls.flatMap((call) => call.findings);
  const failsCall = (each: NamedContainer): boolean =>
    ofCalls.some((it) => it.severity === 'critical' && isAbout(it, each));
  const working = registered.filter((it) => !hasFault(it) && !failsCall(it));
  const failing = named.filter((it) => !working.includes(it) && own.get(it)?.activity === undefined);
  // The test of a call omits a new replica that fails beside a healthy one.
  const ofOmitted = registered
    .filter((it) => hasFault(it) && !ofCalls.some((finding) => isAbout(finding, it)))
    .map(({ report, container }) => faultFinding(report.node, container, container.verdict!.fault!));

  const found = [...[...own.values()].flatMap((verdict) => verdict.findings), ...ofOmitted];
  const healthy = others
    .filter((it) => !failing.includes(it))
    .map(({ report, container }) => ({ node: report.node, container: container.name }) satisfies Mention);
  const additions = await collectEvidence([...found, ...healthy], {
    host,
    openEngine: options.openEngine,
    showsLogs: options.showsLogs ?? false,
    nowMs: options.system.clock.wallMs(),
    reports: named.map(({ report }) => report),
    isAboutName: true,
  });
  const all = withoutRepeats([...found.map((it) => ({ ...it, ...additions.get(it)! })), ...ofCalls]);
  const findings = criticalFirst(all.map((finding) => weigh(finding, failing, working)));
  const otherEvidence = withoutRepeats([
    ...healthy.map((it) => ({ node: it.node, container: it.container, evidence: additions.get(it)!.evidence })),
    ...followed.calls.flatMap((call) => call.otherEvidence ?? []),
  ]).filter((it) => it.evidence.length > 0 && !findings.some(({ container }) => container === it.container));
  return {
    hasFailed: findings.some(({ severity }) => severity === 'critical'),
    findings,
    otherEvidence,
    ...summarizeContainers({ ...question, ...followed, failing, own, findings }),
  };
}

/** The agent's list has only the exit code of a stopped container, so the agent is asked to inspect this host's containers. */
async function judgeOthers(
  agent: AgentClient,
  others: readonly NamedContainer[],
  host: Host,
  { system }: TraceOptions,
): Promise<ReadonlyMap<NamedContainer, OwnVerdict>> {
  const local = others.filter(({ report }) => report.node === host.name).slice(0, inspectedMax);
  const judge = async (named: NamedContainer): Promise<readonly [NamedContainer, OwnVerdict]> => {
    const path = `/v1/agent/registrator/${named.container.name}`;
    const view = local.includes(named)
      ? await agent.json<RegistratorView>('GET', path, { timeoutMs: inspectTimeoutMs }).catch(() => undefined)
      : undefined;
    const container = view?.engines.flatMap((it) => it.containers).find(({ id }) => id === named.container.id);
    return [named, judgeUnregistered({ ...named, ...(container && { container }) }, system.clock.wallMs())];
  };
  return new Map(await Promise.all(others.map(judge)));
}

const hasFault = ({ container: { verdict } }: NamedContainer): boolean => verdict !== undefined && isBroken(verdict);

const isAbout = ({ node, container }: WordedFinding, named: NamedContainer): boolean =>
  node === named.report.node && container === named.container.name;

/** As for the name of a service, the failure of a replica is a warning while calls reach another one. */
function weigh(
  finding: WordedFinding,
  failing: readonly NamedContainer[],
  working: readonly NamedContainer[],
): WordedFinding {
  const subject = failing.find((it) => isAbout(finding, it));
  if (subject === undefined) return finding;
  const { compose } = subject.container;
  if (working.some(({ container }) => compose !== undefined && container.compose?.project === compose.project))
    return { ...finding, severity: 'warning' };
  // A container in a restart loop takes calls between its crashes, so its service has only a warning.
  return hasFault(subject) ? { ...finding, severity: 'critical' } : finding;
}

/** The calls to several services of one container repeat its findings, and those of its host. */
function withoutRepeats<T extends { readonly node: string; readonly container?: string; readonly cause?: string }>(
  items: readonly T[],
): readonly T[] {
  const keys = items.map(({ node, container, cause }) => JSON.stringify([node, container, cause]));
  return items.filter((_, index) => keys.indexOf(keys[index]!) === index);
}
