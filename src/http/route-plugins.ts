/** The fastify plugins of the HTTP server. Each registers one group of endpoints with its guards. */
import type { FastifyInstance, FastifyPluginCallback } from 'fastify';
import type { Snapshots } from '../server/index.ts';
import { guardOf } from './agent-acl.ts';
import type { Dispatch } from './dispatch.ts';
import type { Api } from './endpoint-context.ts';
import type { Endpoint } from './endpoint.ts';
import { apiEndpoints, profilingEndpoints, requireDebug, uiEndpoints } from './endpoints/index.ts';
import { redirect, treeMethod } from './go-routing.ts';
import { reauthorizing, type RouteGuard } from './reauthorize.ts';
import { text } from './response.ts';
import { requireDeclared } from './route-permissions.ts';

interface Parts {
  readonly api: Api;
  readonly dispatch: Dispatch;
  /** If undefined, `/v1/snapshot` is not served. */
  readonly snapshots: Snapshots | undefined;
}

/** @throws Error if the endpoint has a method without a declared permission. */
function register(app: FastifyInstance, dispatch: Dispatch, endpoint: Endpoint, guard?: RouteGuard): void {
  requireDeclared(endpoint.declaredAs ?? endpoint.pattern, Object.keys(endpoint.methods));
  dispatch.route(app, guard === undefined ? endpoint : reauthorizing(endpoint, guard), guard);
}

/** `/v1/`. */
export const apiPlugin: FastifyPluginCallback<Parts> = (app, { api, dispatch, snapshots }, done) => {
  for (const endpoint of apiEndpoints(api, snapshots)) register(app, dispatch, endpoint, guardOf(api, endpoint));
  done();
};

/** The UI files, and the redirect from `/` to them. */
export const uiPlugin: FastifyPluginCallback<Parts> = (app, { api, dispatch }, done) => {
  const { ui } = api.options();
  for (const endpoint of uiEndpoints(api)) register(app, dispatch, endpoint);
  if (ui?.contentPath !== '/') {
    const handler = dispatch.outside(({ method }) =>
      ui === null ? text(200, 'Consul Agent') : redirect(method, ui.contentPath, ''),
    );
    app.route({ method: treeMethod, url: '/', handler });
  }
  done();
};

/** `/debug/pprof/`. */
export const profilingPlugin: FastifyPluginCallback<Parts> = (app, { api, dispatch }, done) => {
  const guard: RouteGuard = (request) => requireDebug(api, request);
  for (const endpoint of profilingEndpoints(api)) register(app, dispatch, endpoint, guard);
  done();
};
