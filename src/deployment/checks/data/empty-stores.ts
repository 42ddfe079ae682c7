/** Finds the plans after which a service starts without the data that a container of the project has, or may have. */
import { formatFullList } from '../../../views/index.ts';
import { abandonedVolumesOf } from '../../decisions/data/abandoned-volumes.ts';
import { inheritedSourcesOf } from '../../decisions/data/inheritance.ts';
import { mayHaveFiles, stateOf } from '../../decisions/data/places.ts';
import { formerMountsOf, needsFormerMount } from '../../decisions/data/renames.ts';
import { type Placement, unknownHostsOf } from '../../decisions/placement/placement.ts';
import { isStateful } from '../../decisions/placement/service-on-host.ts';
import { declaresSeparateVolumes } from '../../decisions/placement/variables.ts';
import { singleWriterEvidenceOf, withInitialImage } from '../../decisions/stores/recognition.ts';
import { sharedDataLine } from '../../input/project.ts';
import type { Situation } from '../../input/situation.ts';
import { type PlanFindings, summaryNote, warning } from '../finding.ts';
import { newRisk, type Risk } from './risk.ts';
import { storeDataOf } from './writers.ts';

/** Finds a service that gets another name and another host at once. changes.ts compares the mounts on the same host. */
export function* renamedMovesOf(situation: Situation, { service, targets }: Placement): Iterable<Risk> {
  const all = formerMountsOf(situation, service);
  const remote = all.filter(({ host }) => !targets.some((each) => each.host === host));
  for (const serviceOnHost of targets.filter(({ host }) => !all.some((each) => each.host === host))) {
    const { host } = serviceOnHost;
    const states = storeDataOf(serviceOnHost).map((mount) => stateOf(host, mount));
    const start = `${service.name} ${states.includes('unknown') ? 'may start' : 'starts'} empty`;
    const needed = remote.filter((each) => needsFormerMount(situation, serviceOnHost, each));
    for (const [container, mounts] of Map.groupBy(needed, (each) => each.container)) {
      // A filled volume does not help if the new container lacks the mount that the former one has inherited.
      if (states.includes('filled') && inheritedSourcesOf(serviceOnHost, container).every((each) => !each.holdsData))
        continue;
      const places = formatFullList(mounts.map(({ old }) => old.location));
      yield newRisk(
        `${start} on ${host.name}, and does not get the data that ${container.service} has in ${places} on ${mounts[0]!.host.name}. If you have renamed the service, it needs the same host and the same named volumes. An anonymous volume must get a name before the rename.`,
      );
    }
  }
}

export function* removedStoresOf(situation: Situation, placement: Placement): Iterable<Risk> {
  for (const { serviceOnHost, container, old } of abandonedVolumesOf(situation, placement)) {
    const { service, host } = serviceOnHost;
    if (service.replicas > 0 && !container.isSurplus) continue;
    const store = singleWriterEvidenceOf(situation.project, withInitialImage(serviceOnHost));
    if (store === undefined || !mayHaveFiles(host, old.hostPath)) continue;
    const correction = store.isGuess
      ? ` It counts as a store because ${store.reason}. If it is none, give it this line:\n  ${sharedDataLine}`
      : '';
    yield newRisk(
      `${service.name} on ${host.name} keeps ${old.target} in the anonymous volume ${old.location}, which no later container gets after the removal of ${container.name}. To keep that data, first mount a named volume at that path, and deploy. That plan has the command that copies the data.${correction}`,
    );
  }
}

/** Docker starts the old container when its host returns, and no command runs at that moment. */
export function* warnOfReturningHosts(situation: Situation, placement: Placement): PlanFindings {
  const { service, targets } = placement;
  const added = targets.filter((each) => each.containers.length === 0 && !service.isJob);
  for (const { host } of added.filter((each) => isStateful(each) && !declaresSeparateVolumes(each))) {
    for (const { name } of unknownHostsOf(situation, placement)) {
      yield warning(
        `${name} may still have a container of ${service.name}. If that host returns, calls reach both it and the one on ${host.name}, which have separate data. Keep ${name} off the network, and remove that container at its console with "docker rm --force".`,
      );
      yield summaryNote(`${name} must not rejoin the cluster while it has a container of ${service.name}.`);
    }
  }
}
