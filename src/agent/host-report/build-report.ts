/** Builds the report of this host from what its own HTTP API shows, within the size limit. */
import { encodeShape } from '../../base/codec/index.ts';
import { EngineError } from '../../base/interfaces/index.ts';
import { redactUrl, redactUrls } from '../../base/lib/index.ts';
import {
  type AgentProblem,
  type ContainerExit,
  type HostReport,
  hostReportBytesMax,
  isNotableCheck,
  lastServiceChanges,
  type ReportedCheck,
  type TimelineEvent,
} from '../../base/model/index.ts';
import { hostReport } from '../../base/model/wire/index.ts';
import { type ContainerExplanation, packDecisions } from '../../host/registrator/index.ts';
import type { DeployedContainers } from '../deployed/deployed-containers.ts';
import type { ContainerList } from './container-list.ts';
import { checksThatFit, containersThatFit, deployedThatFit, withoutDecisions } from './report-limits.ts';

/** The maximum number of problems. The agent lists the most fundamental ones first. */
const problemsMax = 20;
/** The maximum number of service changes. The most recent ones are kept. */
const changesMax = 500;
/** The part of the report for checks that do not pass, in bytes. The passing ones get what the containers leave. */
const notableChecksBytesMax = 64 * 1024;
/** The size of the field for the checks without its items, in bytes. */
const checksHeaderBytes = 12;

interface ReportSources {
  /** One list for each engine. */
  readonly lists: readonly Pick<ContainerList, 'engine' | 'read'>[];
  readonly exits: readonly ContainerExit[];
  readonly deployed?: Pick<DeployedContainers, 'update' | 'withVerdicts'>;
  readonly events: readonly TimelineEvent[];
  readonly checkDetails?: readonly ReportedCheck[];
  readonly problems: readonly AgentProblem[];
}

export interface PackedReport {
  readonly Report: HostReport;
  readonly Decisions: Uint8Array | null;
}

export async function buildReport(sources: ReportSources): Promise<PackedReport> {
  const { lists, exits, deployed, events, checkDetails = [], problems } = sources;
  const engines = await Promise.all(lists.map(listContainers));
  const all = engines.flatMap(({ containers }) => containers);
  const isComplete = engines.every(({ error }) => error === undefined);
  const assessed = deployed !== undefined && isComplete ? await deployed.update(all) : [];
  let frame: HostReport = {
    isRegistering: lists.length > 0,
    engineErrors: engines.flatMap(({ error }) => (error === undefined ? [] : redactUrls(error, '<hidden>'))),
    containers: [],
    // The final count is not larger, so it needs no more space.
    omittedContainers: all.length,
    exits,
    ...(assessed.length > 0 && { deployed: deployedThatFit(assessed) }),
    changes: lastServiceChanges(events).slice(-changesMax),
    problems: problems.slice(0, problemsMax),
  };
  // Very long names must leave space for the containers.
  if (sizeOf(frame) > hostReportBytesMax / 2) frame = { ...frame, changes: [] };
  const withVerdicts = deployed?.withVerdicts(all) ?? all;
  const notable = checksThatFit(checkDetails.filter(isNotableCheck), notableChecksBytesMax);
  const checksBytes = checksHeaderBytes + notableChecksBytesMax - notable.freeBytes;
  const { kept, freeBytes } = containersThatFit(withVerdicts, hostReportBytesMax - sizeOf(frame) - checksBytes);
  const packed = packDecisions(kept);
  const Decisions = (packed?.length ?? 0) > freeBytes ? null : packed;
  const passing = checksThatFit(
    checkDetails.filter((check) => !isNotableCheck(check)),
    freeBytes - (Decisions?.length ?? 0),
  );
  const Report = {
    ...frame,
    containers: kept.map(withoutDecisions),
    omittedContainers: all.length - kept.length,
    ...(checkDetails.length > 0 && { checks: [...notable.kept, ...passing.kept] }),
  };
  return { Report, Decisions };
}

const sizeOf = (report: HostReport): number => encodeShape(hostReport, report).length;

async function listContainers(
  list: ReportSources['lists'][number],
): Promise<{ readonly containers: readonly ContainerExplanation[]; readonly error?: string }> {
  const { engine } = list;
  const failed = (message: string) => ({
    containers: [],
    error: `Cannot list the containers at ${redactUrl(engine.name)}: ${message}`,
  });
  if (engine.state !== 'up') return failed('the agent is not connected');
  try {
    return { containers: await list.read() };
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    return failed(error.message);
  }
}
