/**
 * Serves DNS on port 53 of the default bridge's gateway, for this host and its containers. It is a separate server,
 * because forwarding to the host's resolvers would make the agent's ordinary DNS addresses open resolvers.
 */
import { isDeepStrictEqual } from 'node:util';
import { type ProblemReporter, sleep } from '../interfaces/index.ts';
import { messageOf } from '../lib/index.ts';
import type { DnsOptions } from './options.ts';
import { HostResolvers, type HostResolversOptions } from './recursion/host-resolvers.ts';
import { createDnsServer, type DnsServer, type DnsServerDependencies } from './server.ts';
import type { ShortNames } from './zones/short-names.ts';

const port = 53;
/** The interval at which the gateway, the options and the host's resolvers are checked, in ms. */
const checkIntervalMs = 2000;
/** The interval between probes for a forwarding loop, in ms. */
const probeIntervalMs = 60_000;
/** Docker may start after the agent, and creates its bridge within this time, in ms. */
const missingBridgeGraceMs = 30_000;

export interface ContainerDnsOptions extends Omit<DnsServerDependencies, 'options' | 'admits'>, HostResolversOptions {
  readonly options: () => DnsOptions;
  /** Returns the host's address on the default bridge, or undefined if there is no such bridge. */
  readonly gateway: () => string | undefined;
  /**
   * Returns whether the address belongs to this host or to a container that may use this server. A promise delays the
   * query, and must not reject.
   */
  readonly isLocalClient: (address: string) => boolean | Promise<boolean>;
  /** Is awaited before the socket at `address` is closed. It must not reject. */
  readonly beforeClose?: ((address: string) => Promise<void>) | undefined;
  /** Undefined unless virtual addresses are enabled. */
  readonly shortNames?: ShortNames | undefined;
  readonly problems: ProblemReporter;
}

export class ContainerDns {
  readonly #deps: ContainerDnsOptions;
  readonly #resolvers: HostResolvers;
  readonly #stop = new AbortController();
  #listening: { readonly server: DnsServer; readonly address: string; options: DnsOptions } | undefined;
  #probedAtMs = Number.NEGATIVE_INFINITY;
  #running: Promise<void> | undefined;

  constructor(deps: ContainerDnsOptions) {
    this.#deps = deps;
    this.#resolvers = new HostResolvers(deps);
  }

  /** The address that containers use as their resolver, if the server is listening. */
  get address(): string | undefined {
    return this.#listening?.address;
  }

  /** Makes the first attempt to listen. A failure is reported as a problem, and the attempt is repeated. */
  async start(): Promise<void> {
    await this.#update();
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
    if (this.#listening === undefined) return;
    await this.#deps.beforeClose?.(this.#listening.address);
    await this.#listening.server.stop();
  }

  async #run(): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      if (this.#listening !== undefined && clock.monotonicMs() - this.#probedAtMs > probeIntervalMs) {
        this.#probedAtMs = clock.monotonicMs();
        if (this.#deps.options().recursors.length === 0) await this.#resolvers.probe(this.#listening.address);
      } else await sleep(clock, checkIntervalMs, signal).catch(() => undefined);
      if (!signal.aborted) await this.#update();
    }
  }

  async #update(): Promise<void> {
    const { gateway, problems, logger } = this.#deps;
    const code = 'container_dns_failure';
    // The server keeps listening while the bridge is missing, because Docker creates it again with the same address.
    const address = gateway() ?? this.address;
    if (address === undefined) {
      const cause = "This host has no default bridge (docker0), or the agent is not in the host's network.";
      const remedy = 'Start Docker. If the agent runs in a container, start it with "--network host".';
      problems.raise({ code, cause, remedy, graceMs: missingBridgeGraceMs });
      return;
    }
    const configured = this.#deps.options();
    const recursors = configured.recursors.length > 0 ? configured.recursors : await this.#resolvers.usable(address);
    const options = { ...configured, recursors };
    try {
      if (this.#listening?.address !== address) {
        await this.#listen(address, options);
        logger.info('Started DNS server for containers', { address, recursors: recursors.join(',') });
      } else if (!isDeepStrictEqual(options, this.#listening.options)) {
        (await this.#listening.server.prepareReload(options))();
        if (recursors.some((recursor) => !this.#listening!.options.recursors.includes(recursor)))
          this.#probedAtMs = Number.NEGATIVE_INFINITY;
        this.#listening.options = options;
      }
    } catch (error) {
      problems.raise({
        code,
        cause: `The agent cannot serve DNS on ${address}:${port} (${messageOf(error)}).`,
        remedy: remedyOf(error),
      });
      return;
    }
    if (recursors.length > 0) {
      problems.clear(code);
      return;
    }
    const { looping } = this.#resolvers;
    const reason =
      looping.length > 0
        ? `The host's resolver ${looping.join(', ')} forwards its queries back to this agent`
        : '/etc/resolv.conf lists no resolver other than this agent';
    problems.raise({
      code,
      cause: `${reason}, so containers cannot resolve names outside ${options.domain}`,
      remedy: 'Set recursors to the DNS servers of your network, and run "portolan reload".',
    });
  }

  async #listen(address: string, options: DnsOptions): Promise<void> {
    const admits = (client: string, packet?: Buffer): boolean | Promise<boolean> =>
      (packet === undefined || !this.#resolvers.isProbe(packet)) && this.#deps.isLocalClient(client);
    const server = createDnsServer({ ...this.#deps, options, admits });
    await server.start([{ host: address, port }]);
    await this.#listening?.server.stop();
    this.#listening = { server, address, options };
    this.#probedAtMs = Number.NEGATIVE_INFINITY;
  }
}

function remedyOf(error: unknown): string {
  switch ((error as NodeJS.ErrnoException).code) {
    case 'EACCES':
      return (
        'The agent needs the capability NET_BIND_SERVICE. Start its container with "--user 0 --entrypoint ' +
        'portolan-drop-root --cap-add NET_BIND_SERVICE --cap-add SETUID --cap-add SETGID". Under systemd, add ' +
        'CAP_NET_BIND_SERVICE to AmbientCapabilities and CapabilityBoundingSet.'
      );
    case 'EADDRINUSE':
      return 'Another DNS server uses this address. Find it with "ss -lnup sport = :53", and make it listen elsewhere.';
    default:
      return 'Check the address of the default bridge and the setting recursors.';
  }
}
