/** Follows the services that virtual names cover, and the list of all services. Names share one query for each. */
import type { CheckServiceNode } from '../../model/index.ts';
import type { CatalogReader } from '../catalog-reader.ts';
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
  names: ServiceNames | undefined;
  readonly firstRead: Promise<void>;
}

export class CatalogWatches {
  readonly #catalog: CatalogReader;
  readonly #signal: AbortSignal;
  readonly #onNames: (datacenter: string, changed: readonly string[] | 'all') => void;
  readonly #services = new Map<string, SharedWatch>();
  readonly #directories = new Map<string, Directory>();

  /** @param onNames is called with the services that have appeared or disappeared, or `all` after the first read. */
  constructor(
    catalog: CatalogReader,
    signal: AbortSignal,
    onNames: (datacenter: string, changed: readonly string[] | 'all') => void,
  ) {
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

  /** Returns the datacenter's list of services, and starts to follow it. The list is undefined until the first read. */
  directoryOf(datacenter: string): Readonly<Directory> {
    const known = this.#directories.get(datacenter);
    if (known !== undefined) return known;
    let onRead: () => void;
    const directory: Directory = { names: undefined, firstRead: new Promise((resolve) => (onRead = resolve)) };
    this.#directories.set(datacenter, directory);
    this.#catalog.follow('Catalog.ListServices', { Datacenter: datacenter }, this.#signal, ({ Services }) => {
      const before = directory.names?.all;
      const after = (directory.names = new ServiceNames([...Services].map(([name]) => name))).all;
      const isChanged = (name: string): boolean => before!.has(name) !== after.has(name);
      this.#onNames(datacenter, before === undefined ? 'all' : [...before, ...after].filter(isChanged));
      onRead();
      return after.size;
    });
    return directory;
  }

  #startWatch(datacenter: string, service: string, first: FirstRead | undefined): SharedWatch {
    const watch: SharedWatch = { rows: first?.Nodes, listeners: new Set(), stop: new AbortController() };
    const onReply = ({ Nodes }: FirstRead): undefined => {
      watch.rows = Nodes;
      for (const listener of watch.listeners) listener();
    };
    const request = { Datacenter: datacenter, ServiceName: service };
    if (!this.#signal.aborted)
      this.#catalog.follow('Health.ServiceNodes', request, watch.stop.signal, onReply, first?.Index);
    return watch;
  }
}
