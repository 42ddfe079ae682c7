/** Gives findings the evidence of their containers. A finding on another host gets the command that shows it there. */
import type { DockerEngine } from '../../../base/interfaces/index.ts';
import type { ListeningSockets } from '../../../base/lib/index.ts';
import { type ReceivedHostReport, runsCommand } from '../../../base/model/index.ts';
import {
  type Finding,
  isSidecarNode,
  type Known,
  logsCommand,
  type Remedy,
  commandLine,
  type WordedRemedy,
  wordRemedy,
} from '../../../views/index.ts';
import type { Host } from '../../host-view/index.ts';
import { stdinAdvice } from './closed-stdin.ts';
import { describeEvidence, describeMemoryKill, type StatedByFinding } from './describe-evidence.ts';
import { type ContainerEvidence, readEvidence, type Subject } from './read-evidence.ts';

/** The findings that say that a container's program has failed. */
const failureCodes: ReadonlySet<Finding['code']> = new Set([
  'check_failing',
  'connection_closed',
  'connection_refused',
  'container_at_process_limit',
  'container_crashed',
  'container_crashes_repeatedly',
  'container_down',
  'container_killed',
  'container_out_of_memory',
  'process_out_of_memory',
  'program_not_accepting',
  'restart_loop',
]);
/** The findings about a container whose program may have failed too. */
const absenceCodes: ReadonlySet<Finding['code']> = new Set([
  'container_not_registered',
  'container_stopped',
  'instance_unreachable',
  'registered_under_other_name',
]);

/** What is known about a container apart from its evidence. Without a code, it has no finding. */
export interface Mention extends Pick<Finding, 'node' | 'container'>, StatedByFinding, Remedy {
  readonly services?: readonly string[];
  readonly sockets?: ListeningSockets | undefined;
}

export interface EvidenceScope {
  /** Undefined if the token lacks `agent:read`. */
  readonly host: Host | undefined;
  readonly openEngine: () => Promise<DockerEngine>;
  readonly nowMs: number;
  readonly showsLogs: boolean;
  /** The reports of the other hosts, which tell whether a container has been removed with its log. */
  readonly reports?: readonly ReceivedHostReport[];
  /** Whether the user has asked about one name. Only then may a command run in a container. */
  readonly isAboutName?: boolean;
}

/** The lines of evidence, and the remedy that fits them. */
export interface Addition extends WordedRemedy {
  readonly evidence: readonly string[];
}

/** A failure on this host, as `doctor` without a name prints it. */
export interface ExplainedFailure extends Addition {
  readonly cause: string;
}

/** Returns what the evidence adds to each mention. Of several mentions of one container, the first gets its lines. */
export async function collectEvidence(
  mentions: readonly Mention[],
  scope: EvidenceScope,
): Promise<ReadonlyMap<Mention, Addition>> {
  const { host, openEngine, nowMs, showsLogs, reports = [], isAboutName = false } = scope;
  const subjects = new Map<Mention, Subject>();
  const lines = new Map<Mention, readonly string[]>();
  const seen = new Set<string>();
  for (const mention of mentions) {
    const { node, container, code, sockets } = mention;
    const isFailing = code !== undefined && failureCodes.has(code);
    const key = JSON.stringify([node, container]);
    if (container === undefined || seen.has(key) || !(isFailing || code === undefined || absenceCodes.has(code)))
      continue;
    seen.add(key);
    const local =
      node === host?.name ? host.containers.find((it) => it.name === container && it.state !== 'removed') : undefined;
    // A crashed container without a service is reported only as not running, with the advice to read its log.
    const isWanted = isFailing || showsLogs || mention.step?.shows === 'log';
    if (local !== undefined) subjects.set(mention, { id: local.id, name: container, isFailing, isWanted, sockets });
    else if (node !== host?.name) lines.set(mention, describeRemote(mention, isWanted, reports));
  }
  const evidence = await readEvidence([...subjects.values()], { openEngine, nowMs, readsSockets: isAboutName });
  for (const [index, [mention, subject]] of [...subjects].entries()) {
    const howToRead = isAboutName ? 'add -show-logs.' : `run: ${showLogsCommand(subject.name)}`;
    const checkOutputs = listCheckOutputs(host!, subject.name);
    const own = evidence[index];
    const wording = { showsLogs, nowMs, finding: mention, howToRead, checkOutputs };
    lines.set(mention, own === undefined ? describeUnexamined(subject) : describeEvidence(own, wording));
  }
  const additions = new Map<Mention, Addition>();
  for (const mention of mentions) {
    const own = mention.node === host?.name ? evidence.find(({ name }) => name === mention.container) : undefined;
    additions.set(mention, {
      evidence: [
        ...(own && subjects.has(mention) ? describeEndedShell(mention, own) : []),
        ...(lines.get(mention) ?? []),
      ],
      ...wordRemedy(withStdinAdvice(mention, own), own && knownFrom(own, showsLogs)),
    });
  }
  return additions;
}

function withStdinAdvice(remedy: Remedy, evidence: ContainerEvidence | undefined): Remedy {
  const stdin = evidence?.closedStdin;
  if (remedy.guessKind !== 'early-exit' || stdin === undefined) return remedy;
  const others = stdin.kind === 'interpreter' ? [] : [remedy.guess];
  return { ...remedy, guess: [stdinAdvice(stdin), ...others].join(' ') };
}

/** A shell without a port counts as a completed job, so it has no finding that could have the advice. */
function describeEndedShell({ code }: Mention, { closedStdin, state }: ContainerEvidence): readonly string[] {
  const hasEnded = state?.Status === 'exited' || state?.Status === 'restarting';
  return code === undefined && hasEnded && closedStdin?.kind === 'interpreter' ? [stdinAdvice(closedStdin)] : [];
}

export function knownFrom({ log, healthcheck }: ContainerEvidence, showsLogs: boolean): Known {
  const isLogKnown = typeof log !== 'string' && (showsLogs || log.entries.length === 0);
  return {
    topics: [...(isLogKnown ? ['log' as const] : []), ...(showsLogs && healthcheck ? ['healthcheck' as const] : [])],
    hasLoggedErrors: typeof log !== 'string' && log.errorCount > 0,
  };
}

function listCheckOutputs({ view }: Host, name: string): readonly string[] {
  return view.rows
    .flatMap(({ container, checks }) => (container?.name === name ? checks : []))
    .filter((check) => runsCommand(check) && check.Status !== 'passing')
    .map(({ Output }) => Output);
}

export const showLogsCommand = (name: string): string =>
  commandLine('portolan doctor', {}, [name], { '-show-logs': true });

/** Describes a container beyond the limit of one command, which the same command would skip again. */
function describeUnexamined({ name, isFailing }: Subject): readonly string[] {
  return isFailing ? [`For the errors in its log, run: ${logsCommand(name)}`] : [];
}

/** @param needsLog A sidecar has no access to logs, and its findings name the ECS console. */
function describeRemote(
  mention: Mention,
  needsLog: boolean,
  reports: readonly ReceivedHostReport[],
): readonly string[] {
  const { node, container, services = [] } = mention;
  const { containers = [], exits = [] } = reports.find((it) => it.node === node) ?? {};
  const { verdict } = containers.find(({ name }) => name === container) ?? {};
  const ofMemory = verdict?.exit?.wasOutOfMemory ? describeMemoryKill(mention) : [];
  const exit = exits.findLast((it) => it.container === container);
  if (!needsLog || isSidecarNode(node) || (exit?.isRemoved === true && !exit.hasRestarted)) return ofMemory;
  return [...ofMemory, `For the errors in its log, run on ${node}: ${showLogsCommand(services[0] ?? container!)}`];
}
