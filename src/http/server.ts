import type { Duplex } from 'node:stream';
/**
 * The HTTP server: fastify with its plug-ins, and the options in force. Fastify finds the route, runs hooks and handlers,
 * turns errors into refusals, and starts and stops. Not its own are the sockets, of which there are several kinds, and
 * the writing of answers, all of one turn of the event loop at once.
 */
import { fastify, type FastifyInstance, type InjectOptions, type LightMyRequestResponse } from 'fastify';
import type { Clock, Logger, Metrics, Random } from '../interfaces/index.ts';
import type { CachedCaller, NamedCaller } from '../model/index.ts';
import type { Snapshots } from '../server/index.ts';
import type { AgentDoor } from './agent-api.ts';
import { ShortCut } from './cache/fast-path.ts';
import type { HttpValidity } from './cache/response-cache.ts';
import { Dispatch } from './dispatch.ts';
import type { Api } from './endpoint-context.ts';
import { lookedUpAt, strayAnswer } from './go-routing.ts';
import type { HttpOptions } from './options.ts';
import { Query } from './query-string.ts';
import { ReplyWriter } from './response-writer.ts';
import { apiPlugin, profilingPlugin, uiPlugin } from './route-plugins.ts';
import { refuseUnreadable } from './transport/client-error.ts';
import { Connections } from './transport/connections.ts';
import { type HttpListener, Listeners, type Unreadable } from './transport/listeners.ts';

export interface HttpServer {
  /**
   * Opens the listeners; all or none.
   * @returns the addresses in the order of the listeners, with the port chosen for port 0.
   * @throws Error of the system, naming the address.
   */
  start(listeners: readonly HttpListener[]): Promise<readonly string[]>;
  /** Ends blocking queries and streams at once, gives other answers a moment, closes everything. */
  stop(): Promise<void>;
  /** Takes other options into force. */
  reload(options: HttpOptions): void;
  /** Serves a connection that is no socket, for tests; after the start. */
  accept(connection: Duplex): void;
  /** Answers a request that comes over no socket, for tests. */
  inject(request: InjectOptions): Promise<LightMyRequestResponse>;
}

export function createHttpServer(parts: {
  readonly caller: NamedCaller;
  readonly cache: CachedCaller;
  /** Without it there is no `/v1/snapshot`. */
  readonly snapshots?: Snapshots;
  readonly agent: AgentDoor;
  readonly options: HttpOptions;
  /** How long answers hold; without it none is remembered. */
  readonly validity?: HttpValidity;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
}): HttpServer {
  return new Service(parts);
}

/** Fastify loads compilers for JSON schemas at every start unless it is given some; no endpoint here has a schema. */
const noSchemas = (): never => {
  throw new Error('an endpoint with a JSON schema needs a compiler for it');
};

const noValidity: HttpValidity = { ofCluster: () => undefined, ofAgent: () => undefined };

class Service implements HttpServer {
  readonly #app: FastifyInstance;
  readonly #dispatch: Dispatch;
  readonly #listeners: Listeners;
  readonly #replies: ReplyWriter;
  readonly #shortCut: ShortCut;
  #options: HttpOptions;

  constructor(parts: Parameters<typeof createHttpServer>[0]) {
    const { clock, logger, agent, snapshots } = parts;
    this.#options = parts.options;
    const api: Api = { ...parts, options: () => this.#options };
    const connections = new Connections({
      perClientMax: () => this.#options.maxConnsPerClient,
      clock,
      logger,
    });
    const shortCut = new ShortCut({ ...parts, validity: parts.validity ?? noValidity, options: api.options });
    const replies = new ReplyWriter({ ...parts, onGone: connections.onGone, shortCut });
    const dispatch = new Dispatch({
      options: api.options,
      clock,
      logger,
      connections,
      replies,
      shortCut,
      defaultToken: () => agent.acl?.defaultToken() ?? '',
      nodeName: agent.nodeName,
    });
    const onUnreadable = (error: Unreadable, socket: Duplex): void =>
      refuseUnreadable(error, socket, {
        clock,
        common: replies.common,
        endpointAt: (path) => dispatch.endpointAt(app, path),
      });
    const listeners = new Listeners({
      connections,
      shortCut,
      onUnreadable,
      tls: () => this.#options.tls,
      clock,
      logger,
    });
    const app = fastify({
      serverFactory: listeners.createFirst,
      clientErrorHandler: listeners.refuse,
      rewriteUrl: (incoming) => lookedUpAt(incoming, this.#options.disableUnprintableFilter),
      routerOptions: { querystringParser: (text) => Query.parse(text) as unknown as Record<string, unknown> },
      schemaController: { compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas } },
      exposeHeadRoutes: false,
      // None waits for anything, and each route would have its timer at every start.
      pluginTimeout: 0,
      // Those that are under way when the server stops are answered.
      return503OnClosing: false,
      genReqId: () => '',
    });
    app.decorateRequest('exchange');
    app.decorateRequest('asked');
    app.setErrorHandler(dispatch.refuse);
    app.setNotFoundHandler(
      dispatch.outside(({ method, url }) => strayAnswer(app, method, url, this.#options.disableUnprintableFilter)),
    );
    app.register(apiPlugin, { api, dispatch, snapshots });
    app.register(uiPlugin, { api, dispatch, snapshots });
    app.register(profilingPlugin, { api, dispatch, snapshots });
    app.addHook('preClose', (done) => {
      shortCut.end();
      connections.end();
      done();
    });
    app.addHook('onClose', () => listeners.close());
    this.#app = app;
    this.#dispatch = dispatch;
    this.#listeners = listeners;
    this.#replies = replies;
    this.#shortCut = shortCut;
  }

  accept(connection: Duplex): void {
    this.#listeners.accept(connection);
  }

  async inject(request: InjectOptions): Promise<LightMyRequestResponse> {
    return await this.#app.inject(request);
  }

  async start(listeners: readonly HttpListener[]): Promise<readonly string[]> {
    try {
      await this.#app.ready();
      const addresses: string[] = [];
      for (const listener of listeners) addresses.push(await this.#listeners.open(listener));
      return addresses;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    await this.#app.close();
  }

  reload(options: HttpOptions): void {
    if (options.tls !== null) this.#listeners.reload(options.tls);
    this.#options = options;
    this.#shortCut.reload();
    this.#replies.reload(options);
    this.#dispatch.reload(options);
  }
}
