/** Finds the names that several Compose projects use, so that a call reaches either project. */
import { readServiceMeta } from '../../base/lib/index.ts';
import type { NodeService } from '../../base/model/index.ts';
import { groupBy } from '../failing-checks.ts';
import { formatList } from '../format.ts';
import type { Finding } from './finding.ts';
import type { Instance } from './instance-findings.ts';

/** Returns the names by which a service is called, in lower case. `queue-5672` is also called as `queue`. */
export function calledNamesOf({ Service, Meta }: Pick<NodeService, 'Service' | 'Meta'>): readonly string[] {
  return [Service, readServiceMeta(Meta).baseName ?? []].flat().map((name) => name.toLowerCase());
}

/** The findings are warnings, because the cluster may have worked this way for a long time. */
export function sharedNameFindings(instances: readonly Instance[]): Finding[] {
  const uses = instances.flatMap(({ Node, Service }) => {
    const { project, isNameShared } = readServiceMeta(Service.Meta);
    if (project === undefined) return [];
    const use = { project, node: Node.Node, service: Service.Service, isDeclared: isNameShared };
    return calledNamesOf(Service).map((name) => ({ ...use, name }));
  });
  const shared = [...groupBy(uses, ({ name }) => name)].filter(
    ([, own]) => own.some(({ project }) => project !== own[0]!.project) && own.some(({ isDeclared }) => !isDeclared),
  );
  // A shared base name stands for the names of its ports.
  const covered = new Set(
    shared.flatMap(([name, own]) => own.map(({ service }) => service.toLowerCase()).filter((each) => each !== name)),
  );
  return shared
    .filter(([name]) => !covered.has(name))
    .map(([name, own]): Finding => {
      const projects = [...groupBy(own, ({ project }) => project)]
        .map(([project, each]) => `${project} (on ${formatList([...new Set(each.map(({ node }) => node))].sort())})`)
        .sort();
      return {
        code: 'name_shared',
        severity: 'warning',
        node: '',
        services: [...new Set(own.map(({ service }) => service))],
        cause: `The Compose projects ${formatList(projects)} share the name ${name}, so its calls reach any of them.`,
        remedy:
          'Give each project its own SERVICE_NAME, or use SERVICE_CLUSTER_PORTS without SERVICE_NAME. If the sharing is intended, give all instances the label SERVICE_SHARED_NAME=true.',
      };
    });
}
