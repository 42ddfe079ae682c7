/** Lists the conditions under which a hidden marker is not the planner's fault. None of them deletes data. */
import { isWithin } from '../deployment-model/file-system.ts';
import {
  type Application,
  isPath,
  lentTarget,
  mountedSourcesOf,
  unmountedVolumesOf,
  withImplicitMounts,
} from './application.ts';
import type { RunningMount } from './environment.ts';
import type { Deployment, Location, Marker } from './oracle.ts';

export type Fault =
  | 'Compose would have kept a marker'
  | 'A remedy has hidden a marker'
  | 'A marker was hidden silently'
  | 'A confirmation has hidden a marker that the refusal did not name';

/** A marker that its service no longer sees. */
export interface Loss {
  readonly marker: Marker;
  /** What the file mounts where the container should have it now. */
  readonly next: Location | undefined;
  /** The words with which an output can name its former or its new place. */
  readonly names: readonly string[];
  readonly before: Application;
  readonly after: Application;
  /** Whether the service still saw it when the deployment began. */
  readonly wasVisible: boolean;
  /** Whether the new container has it at its former path. */
  readonly isAtFormerPath: boolean;
  /** The mounts of the new container. */
  readonly mounts: readonly RunningMount[];
  readonly deployment: Deployment;
  /** The notices of a removal since the last deployment. */
  readonly removal: string;
  /** All commands that the user has pasted, and that have completed. */
  readonly commands: readonly string[];
}

interface Excuse {
  readonly name: string;
  /** The other faults still count, so most of these losses need a warning all the same. */
  readonly faults: readonly Fault[];
  readonly applies: (loss: Loss) => boolean;
}

function hasChanged({ marker: { service }, before, after }: Loss, key: 'name' | 'host'): boolean {
  return before.services[service]![key] !== after.services[service]![key];
}

/** Whether the file had no mount at the marker's path. */
function isImplicit({ marker: { location }, before }: Loss): boolean {
  return withImplicitMounts(before).sources[location.mount.source]!.kind === 'anonymous';
}

function hasOtherVolumesFrom({ marker: { service, location }, before, after }: Loss): boolean {
  const [former, present] = [before, after].map(({ services }) => services[service]!.volumesFrom);
  const isOwn = before.mounts.some((each) => each.service === service && each.target === location.mount.target);
  return !isOwn && (former?.kind !== present?.kind || former?.service !== present?.service);
}

export const excuses: readonly Excuse[] = [
  {
    name: 'a read-only bind mount has left the file, and its path may have been deleted',
    faults: ['Compose would have kept a marker'],
    applies: ({ marker: { seenIn, service, location }, before, after }) => {
      const path = before.sources[location.mount.source]?.name;
      const isInFile = after.mounts.some(
        (each) => each.service === service && after.sources[each.source]!.name === path,
      );
      return !seenIn.isWritable && seenIn.volume === undefined && !isInFile;
    },
  },
  {
    name: "a read-only bind mount now has its source in Docker's new directory, and the former one may have been deleted",
    faults: ['Compose would have kept a marker'],
    applies: ({ marker: { seenIn }, mounts }) => {
      const [root, name] = seenIn.hostPath.split('/portolan-data/');
      const isMoved = ({ hostPath }: RunningMount): boolean =>
        hostPath.endsWith(`/portolan-data/${name}`) && !hostPath.startsWith(`${root}/`);
      return !seenIn.isWritable && seenIn.volume === undefined && name !== undefined && mounts.some(isMoved);
    },
  },
  {
    name: 'one change renames a service and moves it, so nothing relates the two services',
    faults: ['A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) => hasChanged(loss, 'name') && hasChanged(loss, 'host'),
  },
  {
    name: "a renamed service is new to the plan, so only a row says that the path of its image's VOLUME starts empty",
    faults: ['A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) =>
      hasChanged(loss, 'name') &&
      unmountedVolumesOf(loss.after, loss.marker.service).includes(loss.marker.location.mount.target),
  },
  {
    name: 'a renamed service has dropped a mount, and the remedy has only stated the role of that path for another service',
    faults: ['A remedy has hidden a marker'],
    applies: (loss) =>
      hasChanged(loss, 'name') &&
      loss.next === undefined &&
      loss.deployment.remedies.every(({ kind }) => kind === 'role'),
  },
  {
    name: "a move of Docker's directory had already taken the files from the container",
    faults: ['A remedy has hidden a marker'],
    applies: ({ wasVisible, removal, marker }) => !wasVisible && removal === '' && marker.seenIn.volume === undefined,
  },
  {
    name: "a move of Docker's directory has emptied a mount that stays, and no relative path is left for which the plan reads that directory",
    faults: ['A confirmation has hidden a marker that the refusal did not name'],
    applies: ({ wasVisible, marker, mounts, after }) =>
      !wasVisible &&
      mounts.some(({ hostPath }) => hostPath === marker.seenIn.hostPath) &&
      !mountedSourcesOf(after).some(isPath),
  },
  {
    name: "a move of Docker's directory coincides with the end of an image's VOLUME, so the copied files are only at the path that the file states",
    faults: ['A remedy has hidden a marker'],
    applies: (loss) => {
      const [, name] = loss.marker.seenIn.hostPath.split('/portolan-data/');
      const hasCopy = loss.mounts.some(({ hostPath }) => hostPath.endsWith(`/portolan-data/${name}`));
      return isImplicit(loss) && loss.next === undefined && hasCopy;
    },
  },
  {
    name: "after a move of Docker's directory, the user has taken the new place for the outdated one, and has renamed it",
    faults: ['A marker was hidden silently', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: ({ wasVisible, removal, commands }) =>
      !wasVisible && removal === '' && commands.some((each) => each.startsWith('mv /disk')),
  },
  {
    name: 'a move ends a read-only mount that only the container recorded, and a row says that its path starts empty',
    faults: ['A remedy has hidden a marker', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) => hasChanged(loss, 'host') && isImplicit(loss) && !loss.marker.seenIn.isWritable,
  },
  {
    name: "the lender's mount has a new path, but Compose passes the former one on, so the borrower keeps its files there",
    faults: ['A marker was hidden silently', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: ({ marker, after, isAtFormerPath }) =>
      isAtFormerPath && after.services[marker.service]!.volumesFrom?.kind === 'service',
  },
  {
    name: 'the file has dropped or renamed an inner path, which the service saw only because it mounts the outer one',
    faults: ['A marker was hidden silently', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: ({ marker: { seenIn, location }, after }) =>
      seenIn.target !== location.mount.target &&
      !mountedSourcesOf(after).some(
        ({ name }) => isWithin(name, location.sourcePath) && name !== after.sources[location.mount.source]?.name,
      ),
  },
  {
    name: 'a service moves away from an adopted directory that it only reads, and whose inner path has its data elsewhere',
    faults: ['A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) => {
      const { seenIn, location } = loss.marker;
      const hasInnerPath = loss.before.mounts.some(({ source }) => source.startsWith(`${location.mount.source}/`));
      return hasChanged(loss, 'host') && !seenIn.isWritable && seenIn.hostPath.startsWith('/srv/') && hasInnerPath;
    },
  },
  {
    name: 'a removal had already detached the mount, and no container is left with which a refusal could compare the file',
    faults: ['A confirmation has hidden a marker that the refusal did not name'],
    applies: ({ removal }) => removal !== '',
  },
  {
    name: 'the user has redirected volumes_from, and the remedy for the same path was meant for its owner',
    faults: ['A remedy has hidden a marker'],
    applies: hasOtherVolumesFrom,
  },
  {
    name: 'the user has redirected volumes_from, through which no container was writing',
    faults: ['A marker was hidden silently', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) => hasOtherVolumesFrom(loss) && (!loss.marker.seenIn.isWritable || loss.removal !== ''),
  },
  {
    name: 'the user has redirected volumes_from from a service that keeps its mounts, to one on another host',
    faults: ['A marker was hidden silently', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) =>
      hasOtherVolumesFrom(loss) &&
      hasChanged(loss, 'host') &&
      loss.before.services[loss.marker.service]!.volumesFrom?.kind === 'service',
  },
  {
    name: 'after a removal or a rename, a service on another host borrows from the container of that host',
    faults: ['A marker was hidden silently', 'A confirmation has hidden a marker that the refusal did not name'],
    applies: (loss) =>
      loss.marker.location.mount.target === lentTarget &&
      hasChanged(loss, 'host') &&
      (loss.removal !== '' || hasChanged(loss, 'name')),
  },
];
