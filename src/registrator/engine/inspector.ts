/**
 * Asks the engine, each time with a deadline: who it is, which containers there are, and the facts about one of them
 * that the mapping needs.
 */
import {
  type Clock,
  type ContainerInspect,
  type ContainerSummary,
  type DockerEngine,
  EngineError,
  type NetworkInspect,
} from '../../interfaces/index.ts';
import { containerPort } from '../mapping/container-port.ts';
import { isImageId } from '../mapping/naming.ts';
import { ingressNetwork } from '../mapping/networks.ts';
import { isEcsPause } from '../mapping/unpublished.ts';
import type { RegistratorOptions } from '../options.ts';
import { withDeadline } from '../reconcile/retry.ts';
import type { Settings } from '../settings.ts';
import { type ContainerFacts, labelsOf, networkModeOf, networkOwnerOf, swarmLabels } from './container-facts.ts';

/** Deadline of one request to the engine, ms; a list of many hundred containers takes about one second. */
const engineTimeoutMs = 20_000;
/** Image names remembered; beyond it all are forgotten and asked for again. */
const imagesMax = 1_000;
/** Networks remembered, likewise. */
const networksMax = 1_000;
/** Networks of every engine, whose kinds are known. */
const builtInNetworks: ReadonlySet<string> = new Set(['bridge', 'host', 'none', ingressNetwork]);

/** Asks somebody else than the engine; undefined when nobody knows. */
export type TaskAddressOf = (
  containerId: string,
  signal: AbortSignal,
) => Promise<NonNullable<ContainerFacts['task']> | undefined>;

export class EngineReader {
  readonly #engine: DockerEngine;
  readonly #clock: Clock;
  readonly #options: Pick<RegistratorOptions, 'engineId' | 'hostname'>;
  readonly #taskAddress: TaskAddressOf | undefined;
  readonly #stopping: AbortSignal;
  readonly #networks = new Map<string, NetworkInspect>();
  readonly #images = new Map<string, readonly string[]>();

  constructor(
    parts: {
      readonly engine: DockerEngine;
      readonly clock: Clock;
      readonly options: Pick<RegistratorOptions, 'engineId' | 'hostname'>;
      readonly taskAddress?: TaskAddressOf;
    },
    stopping: AbortSignal,
  ) {
    this.#engine = parts.engine;
    this.#clock = parts.clock;
    this.#options = parts.options;
    this.#taskAddress = parts.taskAddress;
    this.#stopping = stopping;
  }

  get endpoint(): string {
    return this.#engine.endpoint;
  }

  /** Who the engine is; one that hides `/info` is known by its endpoint. */
  async identify(signal: AbortSignal = this.#stopping): Promise<Settings['engine']> {
    const [info, version] = await Promise.all([
      this.#visible(this.#ask('info', (own) => this.#engine.info(own), signal)),
      this.#visible(this.#ask('version', (own) => this.#engine.version(own), signal)),
    ]);
    const name = info?.Name ?? '';
    const known =
      info?.ID !== undefined && info.ID !== '' ? info.ID : `${name || this.#options.hostname}:${this.endpoint}`;
    return {
      id: this.#options.engineId === '' ? known : this.#options.engineId,
      name,
      podman: (version?.Components ?? []).some((each) => /podman/i.test(each.Name ?? '')),
    };
  }

  /** All containers, or those that run, are paused or restart. */
  list(which: { readonly all: boolean }): Promise<readonly ContainerSummary[]> {
    return this.#ask('list of containers', (signal) => this.#engine.listContainers(which, signal));
  }

  /** undefined when there is no such container. */
  async inspect(id: string): Promise<ContainerInspect | undefined> {
    try {
      return await this.#ask('inspect', (signal) => this.#engine.inspectContainer(id, signal));
    } catch (error) {
      if (isUnknownContainer(error)) return undefined;
      throw error;
    }
  }

  /**
   * What kinds the container's networks are, where that decides something: the engine lists no ports at all, which it
   * does for networks on the LAN, for internal ones, and for containers without ports. A network never changes its
   * kind, so each is asked for once.
   */
  async #networksOf({ NetworkSettings: settings }: ContainerInspect): Promise<ContainerFacts['networks']> {
    const attached = Object.entries(settings?.Networks ?? {}).filter(([name]) => !builtInNetworks.has(name));
    if (attached.length === 0 || Object.keys(settings?.Ports ?? {}).length > 0) return undefined;
    const known = new Map<string, NetworkInspect>();
    for (const [name, endpoint] of attached) {
      const id = endpoint?.NetworkID || name;
      const kind =
        this.#networks.get(id) ??
        (await this.#visible(this.#ask('network', (own) => this.#engine.inspectNetwork(id, own))));
      if (kind === undefined) continue;
      if (this.#networks.size >= networksMax) this.#networks.clear();
      this.#networks.set(id, kind);
      known.set(name, kind);
    }
    return known;
  }

  /** Ports that swarm's mesh publishes for the container's service, when the engine is a manager and may tell. */
  async #meshOf(inspect: ContainerInspect): Promise<ContainerFacts['mesh']> {
    const service = labelsOf(inspect)[swarmLabels.service];
    if (service === undefined || !Object.hasOwn(inspect.NetworkSettings?.Networks ?? {}, ingressNetwork))
      return undefined;
    const found = await this.#visible(this.#ask('service', (own) => this.#engine.inspectService(service, own)));
    return found?.Endpoint?.Ports?.flatMap(({ Protocol, TargetPort = 0, PublishedPort = 0, PublishMode }) =>
      PublishMode === 'ingress' && TargetPort > 0 && PublishedPort > 0
        ? [{ ...containerPort(TargetPort, Protocol), publishedPort: PublishedPort }]
        : [],
    );
  }

  /** The answer, or undefined where the engine (or a proxy before it) refuses one. */
  async #visible<T>(answer: Promise<T>): Promise<T | undefined> {
    try {
      return await answer;
    } catch (error) {
      if (error instanceof EngineError && error.statusCode !== undefined) return undefined;
      throw error;
    }
  }

  /** @param healthyRun `StartedAt` of the run in which the container is known to have been healthy. */
  async factsOf(inspect: ContainerInspect, healthyRun: string | undefined, note?: string): Promise<ContainerFacts> {
    const ownerRef = networkOwnerOf(inspect);
    const owner = ownerRef === undefined ? undefined : await this.inspect(ownerRef);
    const image = inspect.Config?.Image ?? '';
    const imageTags = isImageId(image) ? await this.#imageTags(inspect.Image ?? image) : undefined;
    const run = inspect.State?.StartedAt ?? '';
    const networks = await this.#networksOf(owner ?? inspect);
    const mesh = await this.#meshOf(inspect);
    const hasOwnInterface = owner !== undefined && networkModeOf(owner) === 'none' && isEcsPause(owner);
    const task = hasOwnInterface ? await this.#taskAddress?.(inspect.Id, this.#stopping) : undefined;
    return {
      inspect,
      everHealthy: inspect.State?.Health?.Status === 'healthy' || healthyRun === run,
      ...(owner === undefined ? {} : { owner }),
      ...(networks === undefined ? {} : { networks }),
      ...(mesh === undefined ? {} : { mesh }),
      ...(task === undefined ? {} : { task }),
      ...(imageTags === undefined ? {} : { imageTags }),
      ...(note === undefined ? {} : { note }),
    };
  }

  async #imageTags(image: string): Promise<readonly string[] | undefined> {
    const known = this.#images.get(image);
    if (known !== undefined) return known;
    const found = await this.#visible(this.#ask('image', (signal) => this.#engine.inspectImage(image, signal)));
    // Unseen, the name comes from the id, as in the reference program.
    if (found === undefined) return undefined;
    if (this.#images.size >= imagesMax) this.#images.clear();
    this.#images.set(image, found.RepoTags ?? []);
    return found.RepoTags ?? [];
  }

  #ask<T>(what: string, request: (signal: AbortSignal) => Promise<T>, signal = this.#stopping): Promise<T> {
    return withDeadline(this.#clock, engineTimeoutMs, `engine ${what}`, signal, request);
  }
}

/** Podman answers 500 where Docker answers 404. */
function isUnknownContainer(error: unknown): boolean {
  if (!(error instanceof EngineError)) return false;
  return error.statusCode === 404 || (error.statusCode === 500 && /no such container/i.test(error.message));
}
