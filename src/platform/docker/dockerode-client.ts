/** The methods of dockerode that Portolan uses. The published types omit `abortSignal` for several of them. */
import type { Duplex, Readable } from 'node:stream';
import type {
  ContainerInspect,
  ContainerSummary,
  EngineInfo,
  EngineVersion,
  NetworkInspect,
  ServiceInspect,
} from '../../base/interfaces/index.ts';

export type AbortOptions = { readonly abortSignal: AbortSignal };

/** dockerode sends all other options to the engine, in the query or in the body. */
type Options = AbortOptions & Readonly<Record<string, unknown>>;

export interface ExecInspect {
  readonly Running?: boolean;
  readonly ExitCode?: number | null;
  readonly Pid?: number;
}

interface ContainerStats {
  readonly pids_stats?: { readonly current?: number };
  readonly memory_stats?: {
    readonly usage?: number;
    /** Only version 1 of cgroups has the total. */
    readonly stats?: { readonly total_inactive_file?: number; readonly inactive_file?: number } | null;
  };
}

/** dockerode inserts an ID into the path as it is, so the caller must escape it. */
export interface Client {
  version(options: Options): Promise<EngineVersion>;
  info(options: Options): Promise<EngineInfo>;
  getEvents(options: Options): Promise<Readable>;
  listContainers(options: Options): Promise<readonly ContainerSummary[]>;
  listNetworks(options: Options): Promise<readonly NetworkInspect[]>;
  createContainer(options: Options): Promise<unknown>;
  getContainer(id: string): {
    inspect(options: Options): Promise<ContainerInspect>;
    stats(options: Options & { readonly stream: false }): Promise<ContainerStats>;
    top(options: Options): Promise<{ readonly Titles: string[]; readonly Processes: string[][] }>;
    exec(options: Options): Promise<{ readonly id: string }>;
    attach(options: Options): Promise<Readable>;
    start(options: Options): Promise<unknown>;
    remove(options: Options): Promise<unknown>;
  };
  getExec(id: string): {
    /** The stream is writable only with the options `hijack` and `stdin`. */
    start(options: Options): Promise<Duplex>;
    inspect(options: Options): Promise<ExecInspect>;
  };
  getNetwork(id: string): { connect(options: Options): Promise<unknown> };
  getService(id: string): { inspect(options: Options): Promise<ServiceInspect> };
  readonly modem: { dial(options: Options, callback: (error: unknown, data: unknown) => void): void };
}

/**
 * Sends a GET request through dockerode's transport, where its own method does not suffice. It cannot abort the
 * inspection of an image or a network, it buffers logs without a limit, and it drops the headers of `/_ping`.
 */
export function rawGet<T>(
  { modem }: Client,
  { path, query, ...rest }: AbortOptions & { readonly path: string; readonly query?: object; readonly isStream?: true },
): Promise<T> {
  // docker-modem appends the query only to a path that ends with "?".
  const request = { ...rest, method: 'GET', path: `${path}?`, options: query, statusCodes: { 200: true } };
  return new Promise((resolve, reject) =>
    modem.dial(request, (error, data) => (error ? reject(error) : resolve(data as T))),
  );
}
