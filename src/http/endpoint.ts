/** What an endpoint is: data, from which its route, its `Allow` header and the name of its metric follow. */
import type { IncomingHttpHeaders } from 'node:http';
import type { ApiRequest } from './request.ts';
import type { Answer } from './response.ts';
import type { HttpMethod, RoutePattern, routePermissions, RouteWith } from './route-permissions.ts';

export type Handler = (request: ApiRequest) => Answer | Promise<Answer>;

/** Handlers for the methods that `P` declares a permission for. */
export type HandlersOf<P extends RoutePattern> = { readonly [M in keyof (typeof routePermissions)[P]]: Handler };

/** Either the pattern declares a permission for method `M`, or the endpoint has no handler for it. */
type Declares<M extends HttpMethod> =
  | { readonly pattern: RouteWith<M> }
  | { readonly declaredAs: RouteWith<M> }
  | { readonly methods: { readonly [N in M]?: never } };

export type Endpoint = EndpointFields & Declares<'GET'> & Declares<'PUT'> & Declares<'POST'> & Declares<'DELETE'>;

interface EndpointFields {
  /** `/v1/agent/self`, or `/v1/kv/` for everything below. */
  readonly pattern: string;
  /** The entry in `routePermissions`, where the configuration chooses `pattern`. */
  readonly declaredAs?: RoutePattern;
  /** Handlers by method, in the order of the `Allow` header. */
  readonly methods: Readonly<Record<string, Handler>>;
  /** Takes requests of every method, OPTIONS too, in the place of the server's own answers. */
  readonly anyMethod?: Handler;
  /**
   * What a GET tells of, and nothing else: the replicated state, or what is registered with this agent. Its answers may be
   * given to others who ask the same (response-cache.ts).
   */
  readonly remembered?: 'cluster' | 'agent';
  /** Whom it is there for; for others the path does not exist. Default: everybody. */
  readonly isFor?: (headers: IncomingHttpHeaders) => boolean;
  /** `ns` and `X-Consul-Namespace` are not looked at. */
  readonly ignoresNamespace?: boolean;
}
