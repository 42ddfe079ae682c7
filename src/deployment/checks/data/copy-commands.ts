/** Writes the commands with which a user copies data. They use the agent's image, which every host has. */
import { posix } from 'node:path';
import { shellQuote } from '../../../views/index.ts';
import type { Place } from '../../decisions/data/places.ts';
import { overlap } from '../../input/data-names.ts';
import { agentImageOf, type Host } from '../../input/hosts.ts';

/** Each run gets its own directory, so that repeating the command loses nothing. */
const moveAside = 'find /data -mindepth 1 -maxdepth 1 -exec mv -t "$(mktemp -dp /replaced)" {} +';

const dockerOn = ({ name }: Host): string => `docker -H ssh://${name}`;

/** Docker would create a missing file as a directory, so a file is reached through its directory. */
function runAt({ host, location }: Place, isFile: boolean, options: string, program: string): string {
  const volume = shellQuote(`${isFile ? posix.dirname(location) : location}:/data`);
  return `${dockerOn(host)} run --rm ${options} -u 0 -v ${volume} --entrypoint ${program} ${agentImageOf(host)}`;
}

const memberOf = (path: string, isFile: boolean): string => (isFile ? shellQuote(`./${posix.basename(path)}`) : '.');

const unpackAt = (to: Place, isFile: boolean): string =>
  `${runAt(to, isFile, '-i', 'tar')} -xpf - -C /data --numeric-owner`;

const stopUsersOf = ({ host, location }: Place): string =>
  `${dockerOn(host)} ps -q -f ${shellQuote(`volume=${location}`)} | xargs -r ${dockerOn(host)} stop`;

/** Returns the command that copies a path of the workstation to a host. */
export function uploadCommand(path: string, to: Place, isFile = false): string {
  // Without this variable, the tar of macOS adds a file for the attributes of each file.
  return `COPYFILE_DISABLE=1 tar -cf - -C ${shellQuote(isFile ? posix.dirname(path) : path)} ${memberOf(path, isFile)} | ${unpackAt(to, isFile)}`;
}

/**
 * Returns a sentence, and the command that copies data between two places.
 * @param mayBeFilled Whether the destination may have files by then. The files of two databases must not be mixed.
 */
export function copyAdvice(
  from: Place,
  to: Place,
  { isFile, mayBeFilled }: { isFile: boolean; mayBeFilled: boolean },
): string {
  const isNested = from.host === to.host && overlap(from.location, to.location);
  if (isNested || (isFile && posix.basename(from.location) !== posix.basename(to.location)))
    return `Copy ${from.location} to ${to.location} on ${to.host.name} first.`;
  const pack = `${runAt(from, isFile, '--log-driver none', 'tar')} -cf - -C /data ${memberOf(from.location, isFile)}`;
  const copy = `${pack} | ${unpackAt(to, isFile)}`;
  const text = 'This command stops the containers that use the data, and copies it for the next deployment';
  if (!mayBeFilled) return `${text}:\n  ${stopUsersOf(from)} && ${copy}`;
  const stop = `${stopUsersOf(from)} && ${stopUsersOf(to)}`;
  if (isFile) return `${text}. A file that it replaces gets a numbered name:\n  ${stop} && ${copy} --backup=numbered`;
  const clear = `${runAt(to, false, '-v portolan-replaced:/replaced', 'sh')} -c ${shellQuote(moveAside)}`;
  return `${text}. The files that it replaces move to the volume portolan-replaced:\n  ${stop} && ${clear} && ${copy}`;
}
