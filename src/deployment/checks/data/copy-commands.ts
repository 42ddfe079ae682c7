/**
 * Writes the commands with which a user copies data. They use the agent's image, which every host has. A command writes
 * only to an empty place, and tests that itself, because the user may paste it later or twice.
 */
import { posix } from 'node:path';
import { formatFullList, shellQuote } from '../../../views/index.ts';
import { namesOf } from '../../decisions/actions/leftovers.ts';
import type { Place } from '../../decisions/data/places.ts';
import { overlap, pathWithin } from '../../input/data-names.ts';
import { agentImageOf, type Container, isStarted } from '../../input/hosts.ts';
import { dockerOn, formatCommand, formatPipe, stopSteps } from '../commands.ts';

/** A directory or a volume, or else a single file. */
interface CopiedPlace extends Place {
  readonly isFile: boolean;
}

/** A copy to a place that is known to be empty. */
export interface Copy {
  readonly from: Place;
  readonly to: CopiedPlace;
  /** The service and the target of the mount. It tells apart the equal copies of services that share their data. */
  readonly user: string;
}

/** Docker would create a missing file as a directory, so a file is reached through its directory. */
function runAt({ host, location, isFile }: CopiedPlace, options: string, mode: 'ro' | 'rw', program: string): string {
  const volume = shellQuote(`${isFile ? posix.dirname(location) : location}:/data${mode === 'ro' ? ':ro' : ''}`);
  return `${dockerOn(host)} run ${options} -u 0 -v ${volume} --entrypoint ${program} ${agentImageOf(host)}`;
}

const memberOf = (path: string, isFile: boolean): string => (isFile ? shellQuote(`./${posix.basename(path)}`) : '.');

/** Empty files and directories do not count, because the script and Docker create those in a new place. */
function emptinessTest(to: CopiedPlace): string {
  const path = to.isFile ? shellQuote(`/data/${posix.basename(to.location)}`) : '/data';
  const search = `find ${path} ! -type d ! -empty -print -quit${to.isFile ? ' 2>/dev/null' : ''}`;
  const script = `[ -z "$(${search})" ] || { echo The new place has files.; exit 1; }`;
  return `${runAt(to, '--rm', 'rw', 'sh')} -c ${shellQuote(script)}`;
}

const unpackAt = (to: CopiedPlace): string => `${runAt(to, '--rm -i', 'rw', 'tar')} -xpf - --numeric-owner -C /data`;

/**
 * tar accepts an archive that is cut off between two files. The sender therefore appends its container's own /tmp, and the
 * receiver fails unless it finds that last member.
 */
const endOfArchive = '-C / tmp';

/** Returns the command that copies a path of the workstation to a host. */
export function uploadCommand(path: string, to: CopiedPlace): string {
  // Without this variable, the tar of macOS adds a file for the attributes of each file.
  const pack = `COPYFILE_DISABLE=1 tar -cf - -C ${shellQuote(to.isFile ? posix.dirname(path) : path)} ${memberOf(path, to.isFile)}`;
  return formatCommand([emptinessTest(to), formatPipe(pack, unpackAt(to))]);
}

/** Returns the running containers of all projects that can write to a place. */
function writersAt({ host, location }: Place): readonly Container[] {
  return host.containers.filter(
    (each) => isStarted(each) && each.mounts.some((mount) => mount.holdsData && overlap(mount.location, location)),
  );
}

/** Whether one copy also does the work of another, because it has the same places or their directories. */
function includes(outer: Copy, inner: Copy): boolean {
  const partOf = (directory: Place, place: Place): string | undefined => {
    if (directory.host !== place.host) return undefined;
    return directory.location === place.location ? '.' : pathWithin(directory.location, place.location);
  };
  const part = partOf(outer.from, inner.from);
  return part !== undefined && part === partOf(outer.to, inner.to);
}

/**
 * Returns a sentence, and the command for a copy. It stops only containers of the project.
 * @param all The copies of the whole plan. The copy of an inner path would fill the place of the outer one.
 */
export function copyAdvice(project: string, copy: Copy, all: readonly Copy[]): string {
  const including = all.filter((each) => includes(each, copy));
  const outermost = including.find((each) => including.every((other) => includes(each, other)));
  if (outermost !== undefined && outermost.user !== copy.user)
    return `The command for ${outermost.from.location} also copies this data.`;

  const { to } = copy;
  const from = { ...copy.from, isFile: to.isFile };
  const isNested = from.host === to.host && overlap(from.location, to.location);
  if (isNested || (to.isFile && posix.basename(from.location) !== posix.basename(to.location)))
    return `Copy ${from.location} to ${to.location} on ${to.host.name} first.`;

  const writers = writersAt(from);
  const stopped = writers.filter((each) => each.project === project);
  const rivals = writersAt(to);
  const running = rivals.filter((each) => !stopped.includes(each));
  if (running.length > 0)
    return `No command is given, because ${formatFullList(namesOf(running))} on ${to.host.name} can write to the new place.`;

  const members = `${memberOf(from.location, from.isFile)} ${endOfArchive}`;
  const pack = `${runAt(from, '--rm --log-driver none', 'ro', 'tar')} -cf - -C /data ${members}`;
  const steps = [emptinessTest(to), ...stopSteps(from.host, stopped)];
  // A container that also mounts the new place may write its first file there when it stops.
  if (rivals.length > 0) steps.push(emptinessTest(to));
  steps.push(formatPipe(pack, `${unpackAt(to)} ${members}`));

  const sentences: string[] = [];
  for (const other of writers.filter((each) => !stopped.includes(each)))
    sentences.push(
      `${other.name} of the project ${other.project} can also write to ${from.location}, and keeps running.`,
    );
  const stop = stopped.length === 0 ? '' : `stops ${formatFullList(namesOf(stopped))}, and `;
  sentences.push(
    `This command ${stop}copies the data. It ends at once if the new place has files. Afterwards, the next plan says how to continue:`,
  );
  return sentences.join(' ') + formatCommand(steps);
}
