/** Runs the histories of the marker test with a real planner, on the model of a workstation and its hosts. */
import { posix } from 'node:path';
import type { Request } from '../../../src/deployment/input/situation.ts';
import type { ComposeFile } from '../../helpers/deployment-model/compose-file.ts';
import { Compose, startWithPlainCompose } from '../../helpers/deployment-model/compose.ts';
import { isWithin } from '../../helpers/deployment-model/file-system.ts';
import type { Container, Host } from '../../helpers/deployment-model/host.ts';
import { createImage } from '../../helpers/deployment-model/image-store.ts';
import type { Programs } from '../../helpers/deployment-model/programs.ts';
import { deploy } from '../../helpers/deployment-model/script.ts';
import { Workstation } from '../../helpers/deployment-model/workstation.ts';
import { World } from '../../helpers/deployment-model/world.ts';
import { hostNames, volumesOfImage } from '../../helpers/markers/application.ts';
import type {
  Environment,
  LocalFiles,
  PasteResult,
  Remainder,
  Result,
  RunningContainer,
} from '../../helpers/markers/environment.ts';
import { runCommands } from './marker-shell.ts';

export class SimulatedEnvironment implements Environment {
  readonly #world = new World({ name: '', services: {} }, hostNames);
  readonly #programs: Programs;
  #diskCount = 0;

  constructor(programs: Programs) {
    this.#programs = programs;
    for (const [image, volumes] of Object.entries(volumesOfImage)) {
      for (const host of this.#world.hosts) host.images.tag(image, createImage(image, { ports: [8000], volumes }));
    }
  }

  writeProject(file: ComposeFile, files: LocalFiles): void {
    const workstation = new Workstation(file);
    for (const [path, { content, isTracked }] of files) {
      workstation.write(path, content);
      if (isTracked) workstation.commit(path);
    }
    this.#world.workstation = workstation;
  }

  startWithCompose(host: string): void {
    startWithPlainCompose(this.#world, this.#world.host(host), '/srv/shop');
  }

  startOtherProject(host: string, file: ComposeFile): void {
    const compose = new Compose(this.#world, this.#world.host(host), file, '-');
    for (const service of Object.keys(file.services)) compose.up(service);
  }

  createLender(hostName: string, name: string, target: string): void {
    const host = this.#world.host(hostName);
    const mount = { type: 'volume', source: name, target, isWritable: true } as const;
    host.files.createDirectory(host.pathOf(mount));
    host.mountsOutsideCompose = new Map([...host.mountsOutsideCompose, [name, [mount]]]);
  }

  preview(): Result {
    return this.#run({ removal: 'orphans' }, this.#world.clone());
  }

  deploy(confirmedVolumes: readonly string[]): Result {
    return this.#run({ removal: 'orphans', confirmedVolumes });
  }

  remove(confirmedVolumes: readonly string[]): Result {
    return this.#run({ removal: 'application', confirmedVolumes });
  }

  moveDockerDirectory(host: string, remainder: Remainder): void {
    this.#world.host(host).moveDockerDirectory(`/disk${++this.#diskCount}/docker`, remainder);
  }

  runningContainers(project: string): readonly RunningContainer[] {
    return this.#world.hosts.flatMap((host) =>
      host.containers
        .filter((each) => each.project === project && each.status === 'running')
        .map((container) => observe(host, container)),
    );
  }

  appendLine(host: string, path: string, line: string): void {
    const { files } = this.#world.host(host);
    files.write(path, `${files.read(path).get('') ?? ''}${line}\n`);
  }

  read(host: string, path: string): string {
    const files = [...this.#world.host(host).files.read(path)];
    return files.flatMap(([name, content]) => (name.includes('/') ? [] : content)).join('');
  }

  rename(host: string, path: string, newPath: string): void {
    const { files } = this.#world.host(host);
    files.copy(path, newPath);
    files.remove(path);
  }

  paste(command: string): PasteResult {
    return runCommands(this.#world, command);
  }

  #run(request: Partial<Request>, world = this.#world): Result {
    const { errors, plan, summaryNotes } = deploy(world, this.#programs, { ...request, isStrict: true });
    if (plan === undefined) return { status: 'refused', output: errors.join('\n\n') };
    const lines = [
      ...[...plan.rows, ...plan.paths].map((row) => row.join('  ')),
      ...plan.warnings.map((text) => `Warning: ${text}`),
      ...(errors.length > 0 ? errors : [['The command is complete.', ...summaryNotes].join(' ')]),
    ];
    return { status: errors.length > 0 ? 'failed' : 'succeeded', output: lines.join('\n') };
  }
}

/** An inner mount covers what an outer one has at its target. */
function observe(host: Host, container: Container): RunningContainer {
  const mounts = container.mounts.map((mount) => ({
    ...mount,
    hostPath: host.pathOf(mount),
    volume: mount.type === 'volume' ? mount.source : undefined,
  }));
  const files = new Map<string, string>();
  for (const { target, hostPath } of mounts.toSorted((a, b) => a.target.length - b.target.length)) {
    for (const path of files.keys()) if (isWithin(target, path)) files.delete(path);
    for (const [name, content] of host.files.read(hostPath)) files.set(posix.join(target, name), content);
  }
  return { service: container.service, host: host.name, run: `${container.id} ${container.startedMs}`, mounts, files };
}
