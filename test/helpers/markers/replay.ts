/** Applies a history to an environment, writes new markers after each deployment, and stops at the first violation. */
import {
  composeFileOf,
  describeApplication,
  hostNames,
  lenderNames,
  lenderProject,
  lentTarget,
  mountedSourcesOf,
  unmountedVolumesOf,
} from './application.ts';
import { OtherProject } from './other-project.ts';
import type { Environment, PasteResult, Result, RunningContainer } from './environment.ts';
import type { Event, History } from './history.ts';
import { type FollowedRemedy, Oracle } from './oracle.ts';
import { refusedServicesOf, remediesOf, type Remedy, unannouncedWarningsOf } from './output.ts';
import { Places } from './places.ts';
import { Project } from './project.ts';

/** One refusal can conceal another, so a user follows the remedies up to this number of times for one deployment. */
const remediesMax = 3;

/** Whether the user has renamed the directory that an earlier command had filled. */
const undoes = ({ outdated }: Remedy, { commands }: Remedy): boolean =>
  outdated !== undefined && commands.some((each) => each.includes(`-i -u 0 -v ${outdated.path}`));

/** These show that a test has not passed because every deployment was refused, or every path was named. */
export interface Counts {
  deployments: number;
  /** The deployments that have succeeded in the end, at the first attempt, and through remedies alone. */
  succeeded: number;
  succeededAtOnce: number;
  remedied: number;
  confirmedAfterRefusal: number;
  /** The commands that were pasted while a container of another project was running. */
  pastedBesideOtherProject: number;
}

export class Replay {
  readonly violations: string[] = [];
  readonly counts: Counts = {
    deployments: 0,
    succeeded: 0,
    succeededAtOnce: 0,
    remedied: 0,
    confirmedAfterRefusal: 0,
    pastedBesideOtherProject: 0,
  };
  readonly oracle: Oracle;
  readonly #environment: Environment;
  readonly #project: Project;
  readonly #log: string[] = [];
  readonly #places: Places;
  readonly #otherProject: OtherProject;
  readonly #completed = new Set<string>();
  #renameCount = 0;
  /** Whether Compose or a move of Docker's directory has left data in places that no deployment has seen. */
  #hasUnrecordedPaths = false;
  #wasStartedWithCompose = false;

  private constructor({ application }: History, environment: Environment) {
    this.#environment = environment;
    this.#project = new Project(application);
    this.#places = new Places(environment);
    this.#otherProject = new OtherProject(environment, application.name);
    this.oracle = new Oracle(this.#project);
  }

  static async run(history: History, environment: Environment): Promise<Replay> {
    const replay = new Replay(history, environment);
    await replay.#createLenders();
    for (const event of history.events) {
      await replay.#apply(event).catch((error: unknown) => {
        throw new Error(`The history of ${history.application.name} has stopped:\n${replay.transcript}`, {
          cause: error,
        });
      });
      if (replay.violations.length > 0) break;
    }
    return replay;
  }

  get transcript(): string {
    return this.#log.join('\n');
  }

  async #createLenders(): Promise<void> {
    if (Object.values(this.#project.application.services).every(({ volumesFrom }) => volumesFrom === undefined)) return;
    for (const host of hostNames) {
      await this.#environment.createLender(host, lenderNames.container, lentTarget);
      await this.#environment.startOtherProject(host, lenderProject);
    }
  }

  async #apply(event: Event): Promise<void> {
    const { kind, ...details } = event;
    const { services } = this.#project.application;
    this.#log.push(`# ${kind} ${Object.keys(details).length > 0 ? JSON.stringify(details) : ''}`);
    switch (event.kind) {
      case 'deploy':
        return this.#deploy(event.isConfirmed);
      case 'remove':
        return this.#remove();
      case 'start with Compose':
        this.#hasUnrecordedPaths = true;
        this.#wasStartedWithCompose = true;
        await this.#writeProject();
        await this.#environment.startWithCompose(Object.values(services)[0]!.host);
        this.oracle.reset();
        return this.#writeMarkers();
      case 'move Docker directory':
        this.#hasUnrecordedPaths = true;
        await this.#environment.moveDockerDirectory(services[event.service]!.host, event.remainder);
        // An application that has lost its files accepts no further writes.
        return event.remainder === 'nothing' ? undefined : this.#writeMarkers();
      case 'start other project':
        return this.#startOtherProject(services[event.service]!.host, event.sharesSource);
      default:
        return this.#project.apply(event);
    }
  }

  async #deploy(isConfirmed: boolean): Promise<void> {
    this.counts.deployments++;
    this.#completed.clear();
    this.oracle.recordPredecessors(await this.#runningContainers());
    const names = Object.values(this.#project.application.services).map(({ name }) => name);
    const confirmed = isConfirmed ? [...names] : [];
    let result = await this.#attempt(confirmed);
    if (result.status === 'succeeded') this.counts.succeededAtOnce++;
    const followed: Remedy[] = [];
    for (let count = 0; count < remediesMax && result.status === 'refused'; count++) {
      const remedies = await this.#followRemedies(result.output, followed);
      if (this.violations.length > 0) return;
      if (remedies.length === 0) break;
      followed.push(...remedies);
      result = await this.#attempt(confirmed);
      if (result.status === 'succeeded') this.counts.remedied++;
    }
    // The user confirms only the services that a refusal concerns.
    let refusal: string | undefined;
    while (result.status === 'refused') {
      const added = refusedServicesOf(result.output, names).filter((name) => !confirmed.includes(name));
      if (added.length === 0) break;
      confirmed.push(...added);
      refusal = `${refusal ?? ''}${result.output}\n`;
      result = await this.#attempt(confirmed);
    }
    const endsConfirmed = confirmed.length > 0;
    if (result.status === 'failed') this.violations.push('A deployment has failed after its plan was accepted.');
    if (result.status !== 'succeeded') return;

    this.counts.succeeded++;
    this.#hasUnrecordedPaths = false;
    // A role does not protect its path from another change that the user confirms, such as a move.
    const binding = followed
      .filter((remedy, index) => !followed.slice(index + 1).some((later) => undoes(later, remedy)))
      .filter(({ commands }) => commands.length > 0 || !endsConfirmed);
    const remedied = binding.flatMap((remedy) => this.#promiseOf(remedy) ?? []);
    const deployment = { output: result.output, remedies: remedied, refusal, isConfirmed: endsConfirmed };
    this.violations.push(...this.oracle.check(await this.#runningContainers(), deployment));
    if (refusal !== undefined) {
      this.counts.confirmedAfterRefusal++;
      for (const warning of unannouncedWarningsOf(result.output, refusal))
        this.violations.push(`A confirmation has allowed what the refusal did not name: ${warning}`);
    }
    this.oracle.reset();
    await this.#writeMarkers();
    await this.#repeatPlan();
  }

  /** Returns what a followed remedy keeps. A command promises something only if it completes. */
  #promiseOf({ text, roles, commands }: Remedy): FollowedRemedy | undefined {
    // An upload brings the workstation's files, which have no marker.
    const isCopy = (command: string): boolean => this.#completed.has(command) && !command.includes('COPYFILE_DISABLE');
    if (commands.length > 0) return commands.some(isCopy) ? { kind: 'transfer', text } : undefined;
    return roles.size === 0 ? { kind: 'transfer', text } : { kind: 'role', paths: [...roles.keys()] };
  }

  async #repeatPlan(): Promise<void> {
    const { status, output } = await this.#environment.preview();
    if (status === 'succeeded' || (await this.#hasPassedOnFormerDirectory(output))) return;
    this.#log.push(`$ deploy --dry-run (${status})`, output);
    this.violations.push('An accepted file was not accepted again.');
  }

  /**
   * Compose passes the mount at an image's `VOLUME` on, even if Docker's directory has moved since. The container then has
   * two places for one path, and the plan rightly asks which one has the data.
   */
  async #hasPassedOnFormerDirectory(refusal: string): Promise<boolean> {
    const { application } = this.#project;
    const containers = await this.#runningContainers();
    return Object.entries(application.services).some(([key, { name }]) => {
      const { mounts = [] } = containers.find(({ service }) => service === name) ?? {};
      const passedOn = mounts.filter(({ target }) => unmountedVolumesOf(application, key).includes(target));
      return passedOn.some(
        ({ hostPath }) => hostPath.includes('/portolan-data/') && refusal.includes(`${hostPath}, and would get /disk`),
      );
    });
  }

  async #attempt(confirmed: readonly string[]): Promise<Result> {
    await this.#writeProject();
    const result = await this.#environment.deploy([...confirmed]);
    const options = confirmed.map((name) => ` --confirm-volumes=${name}`).join('');
    this.#log.push(`$ deploy${options} (${result.status})`, result.output);
    return result;
  }

  /** Returns the remedies that were new. A path gets only the first role that is offered for it. */
  async #followRemedies(refusal: string, earlier: readonly Remedy[]): Promise<readonly Remedy[]> {
    const followed: Remedy[] = [];
    const pasted = new Set<string>();
    for (const remedy of remediesOf(refusal)) {
      const sources = mountedSourcesOf(this.#project.application).filter(
        ({ name }) => remedy.roles.has(name) && !followed.some(({ roles }) => roles.has(name)),
      );
      for (const source of sources) source.role = remedy.roles.get(source.name);
      // The command for data that has arrived is only needed if that data is outdated.
      const subjectOf = ({ text }: Remedy): string => text.split('. ')[0]!;
      const isRepeated = earlier.some((each) => each.commands.length > 0 && subjectOf(each) === subjectOf(remedy));
      const commands = isRepeated ? [] : remedy.commands;
      for (const command of commands.filter((each) => !pasted.has(each))) {
        const result = await this.#paste(command);
        // The copy of an outer directory may already have brought the files of an inner path.
        if (result === 'found files' && pasted.size === 0)
          this.violations.push('A command was printed for a filled place.');
        if (result === 'found no source' && !this.#copiesPartOfAdoptedDirectory(command))
          this.violations.push('A command was printed for a place that does not exist.');
        pasted.add(command);
      }
      const outdated = isRepeated ? undefined : remedy.outdated;
      if (outdated !== undefined) await this.#moveAside(outdated.host, outdated.path);
      if (sources.length + commands.length > 0 || outdated !== undefined) followed.push(remedy);
    }
    return followed;
  }

  /** The plan does not look into a directory of Compose, so it assumes an inner path there. The command then changes nothing. */
  #copiesPartOfAdoptedDirectory(command: string): boolean {
    return this.#wasStartedWithCompose && / -v \/srv\/\S+:\/data:ro .* -C \/data \.\/\S/.test(command);
  }

  async #moveAside(host: string, path: string): Promise<void> {
    const newPath = `${path}-outdated-${++this.#renameCount}`;
    this.#log.push(`$ ssh ${host} mv ${path} ${newPath}`);
    await this.#environment.rename(host, path, newPath);
    this.oracle.recordCommand(`mv ${path} ${newPath}`);
  }

  /** The text beside a command excuses neither a stopped container of another project nor a displaced marker. */
  async #paste(command: string): Promise<PasteResult> {
    this.#log.push(`$ ${command}`);
    const otherContainers = await this.#otherProject.running();
    const markers = await this.#places.readMarkers();
    const result = await this.#environment.paste(command);
    this.#log.push(`(${result})`);
    if (result === 'completed') {
      this.oracle.recordCommand(command);
      this.#completed.add(command);
    }
    this.violations.push(
      ...(await this.#otherProject.check(otherContainers)),
      ...(await this.#places.check(markers, command)),
    );
    if (otherContainers.length > 0) this.counts.pastedBesideOtherProject++;
    return result;
  }

  async #startOtherProject(host: string, sharesSource: boolean): Promise<void> {
    const neighbors = (await this.#runningContainers()).filter((each) => each.host === host);
    const { mounts } = await this.#otherProject.start(host, neighbors, sharesSource);
    for (const { hostPath } of mounts.filter(({ isWritable }) => isWritable))
      await this.#places.mark(host, hostPath, false);
  }

  async #runningContainers(): Promise<readonly RunningContainer[]> {
    return this.#environment.runningContainers(this.#project.application.name);
  }

  async #remove(): Promise<void> {
    await this.#writeProject();
    const first = await this.#environment.remove([]);
    // Only the anonymous volume of a store needs a confirmation.
    const names = Object.values(this.#project.application.services).map(({ name }) => name);
    const isGuarded = first.status === 'refused' && first.output.includes(' in the anonymous volume ');
    const { status, output } = isGuarded
      ? await this.#environment.remove(refusedServicesOf(first.output, names))
      : first;
    this.#log.push(output);
    if (status !== 'succeeded') this.violations.push('The application could not be removed.');
    this.oracle.recordRemoval(output, this.#hasUnrecordedPaths);
  }

  async #writeProject(): Promise<void> {
    const { application, files } = this.#project;
    this.#log.push(describeApplication(application));
    await this.#environment.writeProject(composeFileOf(application), files);
  }

  /** A host can also fill a read-only mount, as with certificates. The test does not write to deployed copies. */
  async #writeMarkers(): Promise<void> {
    for (const { host, mounts, files } of await this.#runningContainers()) {
      for (const { target, hostPath, isWritable } of mounts) {
        if (!isWritable && hostPath.includes('/portolan-files/')) continue;
        await this.#places.mark(host, hostPath, files.has(target));
      }
    }
    this.oracle.record(await this.#runningContainers());
  }
}
