/**
 * Follows the services that virtual names cover, and the list of all services. Names share one query for each. The query
 * of a service does not end when permissions change, so it is started again when the list reports such a change.
 */
import type { CheckServiceNode } from '../../../base/model/index.ts';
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
  readonly datacenter: string;
  readonly service: string;
  rows: readonly CheckServiceNode[] | undefined;
  readonly listeners: Set<() => void>;
  stop: AbortController;
}

interface Directory {
  /** It is undefined until the first read. */
  names: ServiceNames | undefined;
  readonly firstRead: Promise<void>;
  readonly list: Pick<CatalogList, 'isDelayed' | 'isRefused'>;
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
    list.follow(this.#signal, ({ added, removed }, isReset) => {
      if (isReset) this.#reset(datacenter, list.isRefused);
      const isFirst = directory.names === undefined;
      const names = (directory.names ??= new ServiceNames());
      for (const name of added) names.add(name);
      for (const name of removed) names.delete(name);
      this.#onNames(datacenter, { added: added.map(lowerCase), removed: removed.map(lowerCase) }, isFirst);
      onRead();
    });
    return directory;
  }

  #reset(datacenter: string, isRefused: boolean): void {
    this.#catalog.reloadPermissions();
    this.#catalog.reportRefusal(datacenter, isRefused);
    for (const watch of [...this.#services.values()].filter((each) => each.datacenter === datacenter)) {
      watch.stop.abort();
      watch.stop = new AbortController();
      if (isRefused) setRows(watch, []);
      else this.#follow(watch);
    }
  }

  /** While the token is refused, only the list tries again, so that many names cause no more requests than one. */
  #startWatch(datacenter: string, service: string, first: FirstRead | undefined): SharedWatch {
    const { isRefused } = this.directoryOf(datacenter).list;
    const rows = isRefused ? [] : first?.Nodes;
    const watch: SharedWatch = { datacenter, service, rows, listeners: new Set(), stop: new AbortController() };
    if (!isRefused) this.#follow(watch, first?.Index);
    return watch;
  }

  #follow(watch: SharedWatch, firstIndex?: number): void {
    const { signal } = watch.stop;
    const request = { Datacenter: watch.datacenter, ServiceName: watch.service };
    const read = async (index: number): Promise<ReadResult> => {
      const { Index, Nodes } = await this.#catalog.read('Health.ServiceNodes', request, signal, index);
      setRows(watch, Nodes);
      return { index: Index };
    };
    if (!this.#signal.aborted) this.#catalog.repeat(watch.datacenter, signal, read, firstIndex);
  }
}

function setRows(watch: SharedWatch, rows: readonly CheckServiceNode[]): void {
  watch.rows = rows;
  for (const listener of watch.listeners) listener();
}

const lowerCase = (name: string): string => name.toLowerCase();
