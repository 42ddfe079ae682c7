/** Creates the component that reports this host's containers and problems to the leader. */
import { problemKinds } from '../../base/interfaces/index.ts';
import type { Node } from '../../base/model/index.ts';
import type { Registrator } from '../../host/registrator/index.ts';
import { hasOnlyPortolanServers } from '../cluster/portolan-servers.ts';
import type { DeployedContainers } from '../deployed/deployed-containers.ts';
import { buildReport } from '../host-report/build-report.ts';
import type { ContainerRecorder } from '../deployed/container-recorder.ts';
import type { ContainerList } from '../host-report/container-list.ts';
import { HostReporter } from '../host-report/host-reporter.ts';
import type { LocalState } from '../local/local-state.ts';
import type { Timeline } from '../local/timeline.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';

/** The report is rebuilt at least this often, in ms, because Docker has no event for a container that fails to start. */
const rebuildIntervalMs = 30_000;

export function assembleHostReporter(
  { config, clock, random, logger, problems }: AgentContext,
  { role, tokens, membership }: ClusterComponents,
  local: {
    readonly registrators: readonly Registrator[];
    readonly lists: readonly ContainerList[];
    readonly timeline: Timeline;
    readonly state: Pick<LocalState, 'reportedChecks' | 'detailChanges'>;
    readonly exits: ContainerRecorder;
    readonly deployed: DeployedContainers;
    readonly node: () => Pick<Node, 'ID' | 'Node' | 'Address'>;
  },
): HostReporter {
  const { registrators, lists, timeline, state, exits, deployed, node } = local;
  const hasScanned = (registrator: Registrator): boolean => {
    const { reconciledMs, engine } = registrator.status();
    return reconciledMs !== undefined || engine.state === 'down';
  };
  return new HostReporter({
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
}
