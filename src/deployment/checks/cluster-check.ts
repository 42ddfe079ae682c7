/** Notices a file that is meant for another cluster, such as that of staging with the hosts of production. */
import { formatList } from '../../views/index.ts';
import { isNamedHost } from '../decisions/placement/sites.ts';
import { findingsOf } from '../decisions/severity.ts';
import { namesIn } from '../input/block.ts';
import type { Situation } from '../input/situation.ts';
import { isSameHost } from '../input/unknown-hosts.ts';

/** @param hasEffects Whether the command can change a container or its data. */
export function checkCluster(situation: Situation, hasEffects: boolean): void {
  const { request, workstation, project, hosts, unknownHosts } = situation;
  const names = [...new Set([...project.services.values()].flatMap((service) => namesIn(service.hosts)))];
  const isMember = (name: string): boolean =>
    hosts.some((host) => isNamedHost(host, name)) ||
    unknownHosts.some((host) => [host.name, host.address ?? ''].some((each) => isSameHost(each, name)));
  if (names.length === 0 || names.some(isMember)) return;
  // The excerpt of an earlier script lacks the hosts of the other services.
  const isCertain = request.hosts.length === 0 && (!project.isExcerpt || workstation.listsContents);
  const findings = findingsOf(situation, hasEffects && isCertain ? 'guess' : 'hint');
  const override = findings === situation.refusals ? ' To use this cluster anyway, add --no-strict' : '';
  findings.push(
    `The file may be meant for another cluster: it names ${formatList(names)}, but this cluster has ${formatList(hosts.map(({ name }) => name))}. To select another one, set PORTOLAN_CLUSTER_DIR in your shell, because an env file cannot set it.${override}`,
  );
}
