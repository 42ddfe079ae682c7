/** Declares an endpoint as data, from which its route, `Allow` header and metric name are derived. */
import type { IncomingHttpHeaders } from 'node:http';
import type { ApiRequest } from './request.ts';
import type { HttpResponse } from './response.ts';
import type { HttpMethod, RoutePattern, RouteWith } from './routes/route-table.ts';

export type Handler = (request: ApiRequest) => HttpResponse | Promise<HttpResponse>;

/** One handler for each HTTP method that has an entry for the path pattern `P` in the route table. */
export type HandlersOf<P extends RoutePattern> = {
  readonly [M in HttpMethod as [P] extends [RouteWith<M>] ? M : never]: Handler;
};

/**
 * A compile-time check that an endpoint has a handler for method `M` only if the route table has an entry for that
 * method and the endpoint's pattern.
 */
type Declares<M extends HttpMethod> =
  | { readonly pattern: RouteWith<M> }
  | { readonly declaredAs: RouteWith<M> }
  | { readonly methods: { readonly [N in M]?: never } };

export type Endpoint = EndpointFields & Declares<'GET'> & Declares<'PUT'> & Declares<'POST'> & Declares<'DELETE'>;

interface EndpointFields {
  /** An exact path such as `/v1/agent/self`, or a prefix that ends in a slash, such as `/v1/kv/`. */
  readonly pattern: string;
  /** The key in the route table, for endpoints whose `pattern` is configurable. */
  readonly declaredAs?: RoutePattern;
  /** Handlers by method, in the order of the `Allow` header. */
  readonly methods: Readonly<Record<string, Handler>>;
  /** Handles every method, including OPTIONS, instead of the server's default responses. */
  readonly anyMethod?: Handler;
  /**
   * Makes GET responses cacheable (response-cache.ts). The value names the only state that the responses depend on:
   * - `cluster`: the replicated state.
   * - `service`: the service that the path names.
   * - `service-health`: like `service`, but a client agent can also build the response from its local copy of the
   *   service's instances (the service view).
   * - `agent`: the agent's local registrations.
   */
  readonly cacheScope?: 'cluster' | 'service' | 'service-health' | 'agent';
  /** Restricts the endpoint to requests with matching headers. Other requests get a 404. */
  readonly matchesHeaders?: (headers: IncomingHttpHeaders) => boolean;
}
