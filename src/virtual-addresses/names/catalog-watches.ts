/** Follows the services that virtual names cover, and the list of all services. Names share one query for each. */
import type { CheckServiceNode } from '../../model/index.ts';
import { CatalogList, type CatalogListOptions, type ListUpdate } from '../catalog-list.ts';
import type { CatalogReader, ReadResult } from '../catalog-reader.ts';
import { ServiceNames } from './service-names.ts';

export interface ServiceWatch {
  /** The instances, or undefined until the first read. */
  readonly rows: readonly CheckServiceNode[] | undefined;
  /** Ends the caller's use of the watch. */
  release(): void;
}

export interface FirstRead {
  readonly Index: number;
  readonly Nodes: readonly CheckServiceNode[];
}

interface SharedWatch {
  rows: readonly CheckServiceNode[] | undefined;
  readonly listeners: Set<() => void>;
  readonly stop: AbortController;
}

interface Directory {
  /** It is undefined until the first read. */
  names: ServiceNames | undefined;
  readonly firstRead: Promise<void>;
  readonly list: Pick<CatalogList, 'isDelayed'>;
}

/** Receives the services, in lower case, that have appeared or disappeared. At the first read, all have appeared. */
type NamesListener = (datacenter: string, update: ListUpdate, isFirst: boolean) => void;

export class CatalogWatches {
  readonly #options: CatalogListOptions;
  readonly #catalog: CatalogReader;
  readonly #signal: AbortSignal;
  readonly #onNames: NamesListener;
  readonly #services = new Map<string, SharedWatch>();
  readonly #directories = new Map<string, Directory>();

  constructor(options: CatalogListOptions, catalog: CatalogReader, signal: AbortSignal, onNames: NamesListener) {
    this.#options = options;
    this.#catalog = catalog;
    this.#signal = signal;
    this.#onNames = onNames;
    signal.addEventListener('abort', () => this.#services.forEach(({ stop }) => stop.abort()));
  }

  /** @throws Error if the catalog does not respond. */
  read(datacenter: string, service: string): Promise<FirstRead> {
    return this.#catalog.read('Health.ServiceNodes', { Datacenter: datacenter, ServiceName: service }, this.#signal);
  }

  /** @param first a result that the caller has just read. */
  watch(datacenter: string, service: string, listener: () => void, first?: FirstRead): ServiceWatch {
    const key = JSON.stringify([datacenter, service]);
    const watch = this.#services.get(key) ?? this.#startWatch(datacenter, service, first);
    this.#services.set(key, watch);
    watch.listeners.add(listener);
    return {
      get rows() {
        return watch.rows;
      },
      release: () => {
        watch.listeners.delete(listener);
        if (watch.listeners.size > 0) return;
        watch.stop.abort();
        this.#services.delete(key);
      },
    };
  }

  /** Returns the datacenter's list of services, and starts to follow it. */
  directoryOf(datacenter: string): Readonly<Directory> {
    const known = this.#directories.get(datacenter);
    if (known !== undefined) return known;
    const list = new CatalogList(this.#options, this.#catalog, 'services', datacenter);
    let onRead: () => void;
    const directory: Directory = { names: undefined, firstRead: new Promise((resolve) => (onRead = resolve)), list };
    this.#directories.set(datacenter, directory);
    list.follow(this.#signal, ({ added, removed }) => {
      const isFirst = directory.names === undefined;
      const names = (directory.names ??= new ServiceNames());
      for (const name of added) names.add(name);
      for (const name of removed) names.delete(name);
      this.#onNames(datacenter, { added: added.map(lowerCase), removed: removed.map(lowerCase) }, isFirst);
      onRead();
    });
    return directory;
  }

  #startWatch(datacenter: string, service: string, first: FirstRead | undefined): SharedWatch {
    const watch: SharedWatch = { rows: first?.Nodes, listeners: new Set(), stop: new AbortController() };
    const { signal } = watch.stop;
    const request = { Datacenter: datacenter, ServiceName: service };
    const read = async (index: number): Promise<ReadResult> => {
      const { Index, Nodes } = await this.#catalog.read('Health.ServiceNodes', request, signal, index);
      watch.rows = Nodes;
      for (const listener of watch.listeners) listener();
      return { index: Index };
    };
    if (!this.#signal.aborted) this.#catalog.repeat(datacenter, signal, read, first?.Index);
    return watch;
  }
}

const lowerCase = (name: string): string => name.toLowerCase();
