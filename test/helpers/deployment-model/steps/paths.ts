/** The steps of deploy/application/files.sh and data.sh. All files have the modes of the umask 022. */
import { digestOf, type Files } from '../file-system.ts';
import { section } from '../report.ts';
import { CommandFailure } from '../world.ts';
import type { Steps } from './command.ts';

const bytesOf = (files: Files): number => [...files.values()].join('').length;

export const pathSteps: Steps = {
  describe_file({ world: { workstation }, script }, _host, index, path, _mebibytesMax, _entriesMax, ...omitted) {
    if (!workstation.files.exists(path))
      throw new CommandFailure(`the Compose file mounts ${path}, which does not exist`);
    const files = workstation.files.read(path, omitted);
    const digestFor = (readers: string): string => digestOf([readers, ...files]).slice(0, 32);
    const heading = `file ${index} ${digestFor('all')} ${bytesOf(files)}`;
    if (script.reportVersion < 4) return section(heading);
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

  inspect_path({ world: { workstation } }, _host, index, path, ...omitted) {
    if (!workstation.files.exists(path)) return section(`path ${index} absent directory`);
    const isFile = workstation.files.isFile(path);
    const files = workstation.contentOf(path, omitted);
    const isEmpty = isFile ? bytesOf(files) === 0 : files.size === 0;
    const content = isEmpty ? 'empty' : workstation.gitStateOf(path, omitted);
    return section(`path ${index} ${content} ${isFile ? 'file' : 'directory'}`);
  },

  list_data({ world }, host, _image, ...names) {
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
    return section(`data ${host}`, [dockerDirectory, ...lines]);
  },

  create_data({ world }, host, _image, root, name, template) {
    const { files } = world.host(host);
    const path = `${root}/${name}`;
    if (world.workstation.files.isFile(template) && !files.exists(path)) files.write(path, '');
    else files.createDirectory(path);
  },

  link_data({ world }, host, _image, root, name, hostPath) {
    const { files } = world.host(host);
    if (!files.exists(`${root}/${name}`)) files.link(`${root}/${name}`, hostPath);
  },
};
