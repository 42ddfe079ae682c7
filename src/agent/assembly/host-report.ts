/** Creates the component that reports this host's containers and problems to the leader. */
import type { Registrator } from '../../registrator/index.ts';
import { hasOnlyPortolanServers } from '../cluster/portolan-servers.ts';
import { buildReport } from '../host-report/build-report.ts';
import type { ContainerExits } from '../host-report/container-exits.ts';
import { HostReporter } from '../host-report/host-reporter.ts';
import type { Timeline } from '../local/timeline.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';

export function assembleHostReporter(
  { config, clock, random, logger, problems }: AgentContext,
  { role, tokens, membership }: ClusterComponents,
  local: { readonly registrators: readonly Registrator[]; readonly timeline: Timeline; readonly exits: ContainerExits },
): HostReporter {
  const { registrators, timeline, exits } = local;
  const hasScanned = (registrator: Registrator): boolean => {
    const { reconciledMs, engine } = registrator.status();
    return reconciledMs !== undefined || engine.state === 'down';
  };
  return new HostReporter({
    caller: role.caller,
    datacenter: config.datacenter,
    nodeName: config.nodeName,
    token: () => tokens.agent,
    version: () =>
      JSON.stringify([timeline.index, exits.index, registrators.map(({ index }) => index), problems.current]),
    isReady: () => role.hasLeader() && registrators.every(hasScanned),
    isSupported: () => hasOnlyPortolanServers(membership),
    build: () =>
      buildReport({
        registrators,
        exits: exits.current,
        events: timeline.read({ since: 0, container: '' }),
        problems: problems.current,
      }),
    memberCount: () => membership.memberCount,
    clock,
    random,
    logger,
  });
}
