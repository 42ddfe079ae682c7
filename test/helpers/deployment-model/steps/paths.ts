/** The steps of deploy/workstation/application/files.sh and data.sh. All files have the modes of the umask 022. */
import { digestOf, type Files, type FileSystem } from '../file-system.ts';
import { section } from '../report.ts';
import { CommandFailure } from '../world.ts';
import type { Steps } from './command.ts';

/** The owner and the group of the workstation's files. */
const userId = 1000;

const bytesOf = (files: Files): number => [...files.values()].join('').length;

/** Returns the lines for the outermost data within a directory, unless it is empty. */
function presentDataIn(files: FileSystem, root: string, directory: string): readonly string[] {
  return files.list(`${root}/${directory}`).flatMap((part) => {
    const name = `${directory}/${part}`;
    const entry = files.entryAt(`${root}/${name}`);
    if (entry === undefined) return presentDataIn(files, root, name);
    if (entry.type === 'link') return [`present ${name}`, `link ${name}\t${entry.target}`];
    const isEmpty = entry.type === 'file' ? entry.content === '' : files.list(`${root}/${name}`).length === 0;
    return isEmpty ? [] : `present ${name}`;
  });
}

export const pathSteps: Steps = {
  describe_file({ world: { workstation } }, _host, index, path, _mebibytesMax, _entriesMax, ...omitted) {
    if (!workstation.files.exists(path))
      throw new CommandFailure(`the Compose file mounts ${path}, which does not exist`);
    const files = workstation.files.read(path, omitted);
    const digestFor = (readers: string): string => digestOf([readers, ...files]).slice(0, 32);
    const heading = `file ${index} ${digestFor('all')} ${bytesOf(files)}`;
    const state = workstation.gitStateOf(path, omitted);
    const variants = (state === 'tracked' ? ['all', 'group', 'user'] : ['all']).map(digestFor);
    return section(`${heading} ${state} ${variants.join(' ')}`);
  },

  list_copies({ world, file }, host) {
    const { files, dockerDirectory } = world.host(host);
    return section(`copies ${host}`, [
      dockerDirectory,
      ...files.list(`${dockerDirectory}/portolan-files/${file.name}`),
    ]);
  },

  copy_file({ world }, host, _image, directory, digest, path, ...omitted) {
    world.host(host).files.writeAll(`${directory}/${digest}`, world.workstation.files.read(path, omitted));
  },

  remove_copies({ world }, host, _image, directory, ...names) {
    for (const name of names) world.host(host).files.remove(`${directory}/${name}`);
  },

  inspect_path({ world: { workstation }, script }, _host, index, path, ...omitted) {
    const report = (facts: string, newerFacts: string): string =>
      section(`path ${index} ${facts}${script.reportVersion >= 5 ? ` ${newerFacts}` : ''}`);
    if (!workstation.files.exists(path)) return report('absent directory', 'none 755 0 0');
    const isFile = workstation.files.isFile(path);
    const files = workstation.contentOf(path, omitted);
    const isEmpty = isFile ? bytesOf(files) === 0 : files.size === 0;
    const content = isEmpty ? 'empty' : workstation.gitStateOf(path, omitted);
    const tracking = !isEmpty && workstation.trackedContentOf(path).size > 0 ? 'in-git' : 'none';
    const [type, mode] = isFile ? ['file', 644] : ['directory', 755];
    return report(`${content} ${type}`, `${tracking} ${mode} ${userId} ${userId}`);
  },

  list_data({ world, script, file }, host, _image, ...names) {
    const { files, dockerDirectory } = world.host(host);
    const lines = names.flatMap((name) => {
      const path = `${dockerDirectory}/${name}`;
      const entry = files.entryAt(path);
      if (entry?.type === 'link') return `link ${name}\t${entry.target}`;
      // The script's container cannot follow a link, and it skips a directory that only leads to other data.
      const isBehindLink = files.realPath(path) !== `${files.realPath(dockerDirectory)}/${name}`;
      if (entry === undefined || isBehindLink) return [];
      return `${bytesOf(files.read(path)) > 0 ? 'filled' : 'empty'} ${name}`;
    });
    const present =
      script.reportVersion >= 5 ? presentDataIn(files, dockerDirectory, `portolan-data/${file.name}`) : [];
    return section(`data ${host}`, [dockerDirectory, ...present, ...lines]);
  },

  create_data({ world }, host, _image, root, name, template) {
    const { files } = world.host(host);
    const path = `${root}/${name}`;
    if (world.workstation.files.isFile(template) && !files.exists(path)) files.write(path, '');
    else files.createDirectory(path);
  },

  seed_data({ world }, host, _image, root, name, template, ...omitted) {
    const { files } = world.host(host);
    const path = `${root}/${name}`;
    if (files.entryAt(path) !== undefined) return;
    files.writeAll(path, new Map([...world.workstation.trackedContentOf(template, omitted), ...files.read(path)]));
  },

  link_data({ world }, host, _image, root, name, hostPath) {
    const { files } = world.host(host);
    if (!files.exists(`${root}/${name}`)) files.link(`${root}/${name}`, hostPath);
  },
};
