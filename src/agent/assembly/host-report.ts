/** Creates the components that assess this host's containers, and report them and the agent's problems to the leader. */
import { problemKinds } from '../../base/interfaces/index.ts';
import type { Node } from '../../base/model/index.ts';
import type { Registrator } from '../../host/registrator/index.ts';
import { hasOnlyPortolanServers } from '../cluster/portolan-servers.ts';
import { DeployedContainers } from '../deployed/deployed-containers.ts';
import { ProcessLimits } from '../deployed/process-limits.ts';
import { ReleaseLocks } from '../deployed/release-locks.ts';
import { buildReport } from '../host-report/build-report.ts';
import type { ContainerRecorder } from '../deployed/container-recorder.ts';
import { ContainerList } from '../host-report/container-list.ts';
import { HostReporter } from '../host-report/host-reporter.ts';
import type { LocalState } from '../local/local-state.ts';
import type { Timeline } from '../local/timeline.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';

/** The report is rebuilt at least this often, in ms, because Docker has no event for a container that fails to start. */
const rebuildIntervalMs = 30_000;

export interface HostReportComponents {
  /** The containers of each registrator's engine, in the same order. */
  readonly lists: readonly ContainerList[];
  readonly deployed: DeployedContainers;
  readonly hostReporter: HostReporter;
}

export function assembleHostReport(
  { config, clock, engines, random, logger, metrics, problems }: AgentContext,
  { role, tokens, membership }: ClusterComponents,
  local: {
    readonly registrators: readonly Registrator[];
    readonly timeline: Timeline;
    readonly state: LocalState;
    readonly exits: ContainerRecorder;
    readonly node: () => Pick<Node, 'ID' | 'Node' | 'Address'>;
  },
): HostReportComponents {
  const { registrators, timeline, state, exits, node } = local;
  const lists = registrators.map((registrator) => new ContainerList(registrator, clock));
  const deployed = new DeployedContainers({
    list: async () => (await Promise.all(lists.map((list) => list.poll()))).flat(),
    tracked: () => registrators.flatMap((registrator) => registrator.trackedContainers()),
    checksOf: (serviceId) => state.detailedChecksOf(serviceId),
    exits,
    processLimits: new ProcessLimits((id) =>
      Promise.any(engines.flatMap((engine) => engine.countProcesses?.(id) ?? [])).catch(() => 0),
    ),
    locks: new ReleaseLocks({ caller: role.caller, datacenter: config.datacenter, token: () => tokens.dns, clock }),
    clock,
    logger,
    metrics,
  });
  const hasScanned = (registrator: Registrator): boolean => {
    const { reconciledMs, engine } = registrator.status();
    return reconciledMs !== undefined || engine.state === 'down';
  };
  const hostReporter = new HostReporter({
    caller: role.caller,
    datacenter: config.datacenter,
    node,
    token: () => tokens.agent,
    version: () =>
      JSON.stringify([
        timeline.index,
        state.detailChanges.index,
        exits.index,
        deployed.index,
        [...registrators, ...lists].map(({ index }) => index),
        problems.current,
        Math.floor(clock.monotonicMs() / rebuildIntervalMs),
      ]),
    isReady: () => role.hasLeader() && registrators.every(hasScanned),
    isSupported: () => hasOnlyPortolanServers(membership),
    build: () =>
      buildReport({
        lists,
        exits: exits.current,
        deployed,
        events: timeline.read({ since: 0, container: '', withChecks: true }),
        checkDetails: state.reportedChecks(),
        problems: problems.current.filter(({ code }) => !problemKinds[code].isListedSeparately),
      }),
    memberCount: () => membership.memberCount,
    clock,
    random,
    logger,
  });
  return { lists, deployed, hostReporter };
}
