/** Tells from the hosts before and after a command what it has done to data. It knows nothing of the planner's rules. */
import { posix } from 'node:path';
import type { Container, Host, Mount } from '../../../helpers/deployment-model/host.ts';
import type { World } from '../../../helpers/deployment-model/world.ts';
import type { Result } from './differences.ts';
import { checkoutOnHost, type Scenario } from './scenario.ts';

interface Use extends Mount {
  readonly host: Host;
  readonly container: Container;
}

const usesIn = ({ hosts }: World): readonly Use[] =>
  hosts.flatMap((host) =>
    host.allContainers.flatMap((container) => container.mounts.map((mount) => ({ ...mount, host, container }))),
  );

const isSamePlace = (a: Use, b: Use): boolean => a.host.name === b.host.name && a.source === b.source;

/** Docker starts a stopped container with `restart: always` at the next reboot. */
const writersOf = (world: World, use: Use): readonly Use[] =>
  usesIn(world).filter(
    (each) =>
      each.isWritable &&
      isSamePlace(each, use) &&
      (each.container.status !== 'exited' || each.container.definition.restart === 'always'),
  );

/** Whether more containers than before write to one place, or a task does so beside another container. */
export function addsWriter({ world: before, options }: Scenario, { world, task }: Result): boolean {
  const running = (each: World, use: Use): number =>
    writersOf(each, use).filter(({ container }) => container.status !== 'exited').length;
  return usesIn(world).some((use) => {
    if (options.isTask) return use.host.name === task?.host && running(world, use) > 0;
    const count = writersOf(world, use).length;
    return count > 1 && (count > writersOf(before, use).length || running(world, use) > running(before, use));
  });
}

/** Whether files that a container has had at a path are there in no container of its service or of a new one. */
export function leavesFiles({ world: before }: Scenario, { world }: Result): boolean {
  const [former, present] = [usesIn(before), usesIn(world)];
  const added = present.filter(({ container }) => !former.some((each) => each.container.service === container.service));
  return former.some((old) => {
    if (old.host.files.read(old.host.pathOf(old)).size === 0) return false;
    const isKept = (each: Use): boolean => isSamePlace(each, old) && each.target === old.target;
    const successors = added.filter(({ target }) => target === old.target);
    const own = present.filter(({ container }) => container.service === old.container.service);
    const isCovered = own.some(
      ({ target }) =>
        target.startsWith(`${old.target}/`) && !old.container.mounts.some((each) => each.target === target),
    );
    return isCovered || !(successors.length > 0 ? successors : own).some(isKept);
  });
}

/** Whether a service has gained a source that another service has on another host. */
export function splitsVolume({ world: before }: Scenario, { world }: Result): boolean {
  const [former, present] = [usesIn(before), usesIn(world)];
  return present
    .filter((use) => !former.some((each) => isSamePlace(each, use) && each.container.service === use.container.service))
    .some((use) =>
      present.some(
        (each) =>
          each.source === use.source && each.host !== use.host && each.container.service !== use.container.service,
      ),
    );
}

/** Whether a service has got a copy of a path in which a container has written a file on its host. */
export function hidesWrittenFiles({ world: before }: Scenario, { world }: Result): boolean {
  const { file, directory } = before.workstation;
  return usesIn(world).some(({ host, container, source, target }) => {
    const path = file.services[container.service]?.volumes?.find((each) => each.target === target)?.source;
    if (path === undefined || !source.includes('/portolan-files/')) return false;
    return [checkoutOnHost, directory, `${host.dockerDirectory}/portolan-data/${file.name}`].some((root) =>
      host.files.read(posix.join(root, path)).has(`written-on-${host.name}`),
    );
  });
}
