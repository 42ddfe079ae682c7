/**
 * Finds the Compose project of the container that has an IP address.
 *
 * Docker gives the address of a stopped container to the next one, whose first query may arrive before any event. But
 * that container also gets a new network interface on the host, and Linux does not reuse interface indexes. A result is
 * therefore valid exactly until a new index appears, even while the engine is down.
 */
import {
  type Clock,
  type ContainerSummary,
  type DockerEngine,
  EngineError,
  type ProblemReporter,
  sleep,
  type Timer,
} from '../interfaces/index.ts';
import { BoundedMap } from '../lib/index.ts';
import type { InterfaceAddress } from '../model/index.ts';
import { withProbeTimeout } from './probe-dependencies.ts';

const projectLabel = 'com.docker.compose.project';
/** Compose writes the project into the images that it builds, but these labels only into its containers. */
const containerLabels = ['com.docker.compose.oneoff', 'com.docker.compose.container-number'];
/** The timeout for identifying a container, in ms. Docker's resolver waits four seconds for the response. */
const timeoutMs = 3500;
/** The pauses before the list is read again, in ms. Docker lists a container only shortly after its program has started. */
const listPausesMs = [10, 20, 40, 80, 160, 320, 640, 640, 640];
/** No list is read later than this, in ms, so that an address of no container does not reach the timeout. */
const lastListMs = 2600;
/** How long an address that belongs to no container is remembered, in ms. */
const unknownLifetimeMs = 5000;
const addressesMax = 4096;
/** How long the problem with Podman is reported after the last query that showed it, in ms. */
const podmanProblemMs = 600_000;

export interface ContainerProjectsOptions {
  readonly clock: Clock;
  readonly engines: readonly DockerEngine[];
  readonly problems: ProblemReporter;
  readonly interfaces: () => readonly InterfaceAddress[];
  /** Returns the indexes of the host's interfaces that are up, or an empty list if they are unknown. */
  readonly readInterfaceIndexes: () => readonly number[];
}

interface Owner {
  readonly engine: DockerEngine;
  readonly id: string;
  readonly project: string | undefined;
}

interface Entry {
  readonly generation: number;
  /** Resolves with `host` for one of the host's own addresses, and with undefined if no container has the address. */
  readonly owner: Promise<Owner | 'host' | undefined>;
  expiresMs: number;
}

export class ContainerProjects {
  readonly #options: ContainerProjectsOptions;
  readonly #entries = new BoundedMap<Entry>({ entriesMax: addressesMax });
  /** The container that last had each address. Inspecting it is cheaper than listing all containers. */
  readonly #lastOwners = new BoundedMap<Owner>({ entriesMax: addressesMax });
  #indexes: ReadonlySet<number> = new Set();
  /** It increases whenever an interface appears. */
  #generation = 0;
  #podmanTimer: Timer | undefined;

  constructor(options: ContainerProjectsOptions) {
    this.#options = options;
  }

  /**
   * @returns undefined for the host, and for a container without a project.
   * @throws Error if an engine does not respond.
   */
  async projectOf(address: string): Promise<string | undefined> {
    const { clock, readInterfaceIndexes } = this.#options;
    const indexes = readInterfaceIndexes();
    if (indexes.length === 0 || indexes.some((index) => !this.#indexes.has(index))) this.#generation++;
    this.#indexes = new Set(indexes);
    const known = this.#entries.get(address);
    const isValid = known?.generation === this.#generation && clock.monotonicMs() < known.expiresMs;
    const owner = await (isValid ? known : this.#createEntry(address)).owner;
    return owner === 'host' ? undefined : owner?.project;
  }

  #createEntry(address: string): Entry {
    const { clock } = this.#options;
    const entry: Entry = { generation: this.#generation, owner: this.#identify(address), expiresMs: Infinity };
    this.#entries.set(address, entry);
    entry.owner.then(
      (owner) => {
        if (typeof owner === 'object') this.#lastOwners.set(address, owner);
        else entry.expiresMs = clock.monotonicMs() + unknownLifetimeMs;
      },
      () => (entry.expiresMs = -Infinity),
    );
    return entry;
  }

  async #identify(address: string): Promise<Owner | 'host' | undefined> {
    const { clock, interfaces } = this.#options;
    if (interfaces().some((own) => own.address === address)) {
      void this.#reportPodman();
      return 'host';
    }
    return await withProbeTimeout(clock, timeoutMs, new AbortController().signal, async (signal) => {
      const endMs = clock.monotonicMs() + lastListMs;
      const last = this.#lastOwners.get(address);
      let owner =
        (last && (await confirm(last.engine, last.id, address, signal))) ?? (await this.#search(address, signal));
      for (const pauseMs of listPausesMs) {
        if (owner !== undefined || clock.monotonicMs() + pauseMs > endMs) break;
        await sleep(clock, pauseMs, signal);
        owner = await this.#search(address, signal);
      }
      return owner;
    });
  }

  /** Asks all local engines. One that fails matters only if no other has the container. */
  async #search(address: string, signal: AbortSignal): Promise<Owner | undefined> {
    const searchIn = async (engine: DockerEngine): Promise<Owner | undefined> => {
      if ((await engine.remoteAddress?.()) !== undefined) return undefined;
      const containers = await engine.listContainers({ all: false }, signal);
      for (const { Id } of containers.filter((container) => hasAddress(container, address))) {
        const owner = await confirm(engine, Id, address, signal);
        if (owner !== undefined) return owner;
      }
      return undefined;
    };
    const searches = this.#options.engines.map(searchIn);
    const results = await Promise.allSettled(searches);
    const [owner] = results.flatMap((result) => (result.status === 'fulfilled' ? (result.value ?? []) : []));
    if (owner === undefined) await Promise.all(searches);
    return owner;
  }

  /** Podman's resolver forwards its containers' queries from the host's own address, which hides the caller. */
  async #reportPodman(): Promise<void> {
    const { clock, engines, problems } = this.#options;
    const versions = await Promise.all(engines.map((engine) => engine.version().catch(() => undefined)));
    if (!versions.some((version) => version?.Components?.some(({ Name = '' }) => /podman/i.test(Name)))) return;
    const [code, subject] = ['virtual_addresses_limited', 'short-names'] as const;
    problems.raise({
      code,
      subject,
      cause:
        "A short name was looked up from the host's own address. Podman's resolver forwards its containers' queries from there, so the agent cannot tell their Compose project.",
      remedy: 'Use the full name PROJECT-SERVICE.virtual.consul in containers on this host, or run them on Docker.',
    });
    this.#podmanTimer?.cancel();
    this.#podmanTimer = clock.after(podmanProblemMs, () => problems.clear(code, subject));
  }
}

/** The list may still show a container that has released its address. An inspection waits until such a change is complete. */
async function confirm(
  engine: DockerEngine,
  id: string,
  address: string,
  signal: AbortSignal,
): Promise<Owner | undefined> {
  try {
    const container = await engine.inspectContainer(id, signal);
    if (container.State?.Running !== true || !hasAddress(container, address)) return undefined;
    const labels = container.Config?.Labels ?? {};
    const isFromCompose = containerLabels.some((label) => label in labels);
    return { engine, id, project: (isFromCompose && labels[projectLabel]) || undefined };
  } catch (error) {
    if (error instanceof EngineError && error.statusCode === 404) return undefined;
    throw error;
  }
}

function hasAddress({ NetworkSettings }: Pick<ContainerSummary, 'NetworkSettings'>, address: string): boolean {
  return Object.values(NetworkSettings?.Networks ?? {}).some((endpoint) => endpoint?.IPAddress === address);
}
