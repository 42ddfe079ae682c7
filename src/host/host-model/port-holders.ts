/**
 * Remembers the containers that were running with a published port when the agent failed to bind it. Docker frees the
 * port while such a container is stopped, and could not start it again if the agent took the port meanwhile.
 */
import { withProbeTimeout } from '../environment/index.ts';
import {
  type Clock,
  type ContainerSummary,
  type DockerEngine,
  isUnknownContainer,
} from '../../base/interfaces/index.ts';

/** The timeout of a request, in ms. Nothing but the next attempt to bind waits for it. */
const requestTimeoutMs = 10_000;
/**
 * The longest pause between searches that find nothing, in ms. Docker lists a container late, but a program of the host
 * can have the port forever, and a list of all containers is costly.
 */
const searchPauseMsMax = 10_000;
/** The time by which that pause grows with each such search, in ms. */
const searchPauseStepMs = 500;

interface Holder {
  readonly engine: DockerEngine;
  readonly id: string;
  readonly name: string;
  /** The address that the agent has failed to bind. */
  readonly address: string;
  readonly port: number;
}

export class PortHolders {
  readonly #clock: Clock;
  readonly #engines: readonly DockerEngine[];
  #holders: readonly Holder[] = [];
  #searchPauseMs = 0;
  #nextSearchMs = Number.NEGATIVE_INFINITY;
  #refreshing: Promise<void> | undefined;

  constructor({ clock, engines }: { readonly clock: Clock; readonly engines: readonly DockerEngine[] }) {
    this.#clock = clock;
    this.#engines = engines;
  }

  namesAt(address: string, port: number): readonly string[] {
    return this.#holders.filter((each) => each.address === address && each.port === port).map(({ name }) => name);
  }

  /** Forgets the holders that have been removed. If none is known, a bind must have just failed, and it looks for them. */
  refresh(address: string, port: number): Promise<void> {
    const isKnown = this.namesAt(address, port).length > 0;
    this.#refreshing ??= (isKnown ? this.#forgetRemoved() : this.#search(address, port)).finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  async #search(address: string, port: number): Promise<void> {
    if (this.#clock.monotonicMs() < this.#nextSearchMs) return;
    const searchIn = async (engine: DockerEngine): Promise<readonly Holder[]> => {
      if ((await engine.remoteAddress?.()) !== undefined) return [];
      const running = await this.#request((signal) => engine.listContainers({ all: false }, signal));
      return running
        .filter((container) => publishes(container, address, port))
        .map(({ Id, Names }) => ({ engine, id: Id, name: withoutSlash(Names?.[0] ?? Id), address, port }));
    };
    this.#holders = (await Promise.all(this.#engines.map((engine) => searchIn(engine).catch(() => [])))).flat();
    const longerPauseMs = Math.min(this.#searchPauseMs + searchPauseStepMs, searchPauseMsMax);
    this.#searchPauseMs = this.#holders.length > 0 ? 0 : longerPauseMs;
    this.#nextSearchMs = this.#clock.monotonicMs() + this.#searchPauseMs;
  }

  /** A holder stays while its engine is down, because the engine may start it again. */
  async #forgetRemoved(): Promise<void> {
    const inspect = (holder: Holder): Promise<readonly Holder[]> =>
      this.#request((signal) => holder.engine.inspectContainer(holder.id, signal)).then(
        ({ Name = holder.name }) => [{ ...holder, name: withoutSlash(Name) }],
        (error: unknown) => (isUnknownContainer(error) ? [] : [holder]),
      );
    this.#holders = (await Promise.all(this.#holders.map(inspect))).flat();
  }

  #request<T>(send: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withProbeTimeout(this.#clock, requestTimeoutMs, new AbortController().signal, send);
  }
}

const withoutSlash = (name: string): string => name.replace(/^\//, '');

/** Podman reports the wildcard address as an empty string. */
function publishes({ Ports }: ContainerSummary, address: string, port: number): boolean {
  return (Ports ?? []).some(({ IP = '', PublicPort }) => PublicPort === port && ['', '0.0.0.0', address].includes(IP));
}
