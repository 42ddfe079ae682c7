/**
 * Evaluates `?filter=` only after ACLs have removed the records that the token may not read. In the opposite order, a
 * filter could reveal hidden data in two ways. It could match a hidden record that is nested in a visible one, or
 * hidden text could make a regular expression exceed its work limit.
 */
import {
  type CallName,
  type CallReply,
  checkServiceNodeFilterFields,
  type FilterFields,
  healthCheckFilterFields,
  intentionFilterFields,
  nodeFilterFields,
  nodeInfoFilterFields,
  nodeServiceFilterFields,
  serviceNodeFilterFields,
} from '../../../../base/model/index.ts';
import type { Handler, Handlers } from '../../endpoint-context.ts';
import { filterOf, select } from '../../result-filter.ts';
import type { AclResolver } from '../index.ts';

type Matching = <T extends object>(rows: readonly T[]) => readonly T[] | Promise<readonly T[]>;

/** @param handlers the handlers to wrap, which must already enforce ACLs. */
export function filterAfterAcl(handlers: Handlers, resolver: AclResolver): Handlers {
  if (!resolver.enabled) return handlers;

  /**
   * Wraps a handler so that the request's filter is applied to its response.
   * @param changes returns the fields of the response that the filter changes.
   */
  function deferred<M extends CallName>(
    method: M,
    fields: FilterFields,
    changes: (response: CallReply<M>, matching: Matching) => Promise<Partial<CallReply<M>>>,
  ): Handler<M> {
    const handler: Handler<M> = handlers[method];
    const filtered = async (...[request, signal]: Parameters<Handler<M>>): Promise<CallReply<M>> => {
      const { Filter = '', Token = '' } = request as { readonly Filter?: string; readonly Token?: string };
      // The token and then the expression are validated before the handler runs, so that neither error is delayed by a
      // blocking query.
      await resolver.prefetch(Token);
      resolver.resolve(Token);
      const filter = filterOf(resolver.clock, Filter, fields)!;
      const response = await handler({ ...request, Filter: '' }, signal);
      filter.renew();
      const matching: Matching = (rows) => select(resolver.clock, rows, Filter, filter);
      return Object.assign({}, response, await changes(response, matching));
    };
    return (request, signal) => ('Filter' in request && request.Filter ? filtered : handler)(request, signal);
  }

  const checks = async (
    { HealthChecks }: CallReply<'Health.NodeChecks'>,
    matching: Matching,
  ): Promise<Partial<CallReply<'Health.NodeChecks'>>> => ({ HealthChecks: await matching(HealthChecks) });

  return {
    ...handlers,
    'Catalog.ListNodes': deferred('Catalog.ListNodes', nodeFilterFields, async ({ Nodes }, matching) => ({
      Nodes: await matching(Nodes),
    })),
    'Catalog.ServiceNodes': deferred('Catalog.ServiceNodes', serviceNodeFilterFields, async (response, matching) => ({
      ServiceNodes: await matching(response.ServiceNodes),
    })),
    'Catalog.NodeServices': deferred('Catalog.NodeServices', nodeServiceFilterFields, async (response, matching) => {
      if (response.NodeServices === null) return {};
      const { Node, Services } = response.NodeServices;
      const kept = await matching(Array.from(Services, ([, service]) => service));
      return { NodeServices: { Node, Services: new Map(kept.map((service) => [service.ID, service])) } };
    }),
    'Catalog.NodeServiceList': deferred(
      'Catalog.NodeServiceList',
      nodeServiceFilterFields,
      async ({ NodeServices: { Node, Services } }, matching) => ({
        NodeServices: { Node, Services: Services && (await matching(Services)) },
      }),
    ),
    'Health.ChecksInState': deferred('Health.ChecksInState', healthCheckFilterFields, checks),
    'Health.NodeChecks': deferred('Health.NodeChecks', healthCheckFilterFields, checks),
    'Health.ServiceChecks': deferred('Health.ServiceChecks', healthCheckFilterFields, checks),
    'Health.ServiceNodes': deferred(
      'Health.ServiceNodes',
      checkServiceNodeFilterFields,
      async ({ Nodes }, matching) => ({
        Nodes: await matching(Nodes),
      }),
    ),
    'Internal.ServiceDump': deferred(
      'Internal.ServiceDump',
      checkServiceNodeFilterFields,
      async ({ Nodes }, matching) => ({
        Nodes: await matching(Nodes),
      }),
    ),
    'Internal.NodeDump': deferred('Internal.NodeDump', nodeInfoFilterFields, async ({ Dump }, matching) => ({
      Dump: await matching(Dump),
    })),
    'Intention.List': deferred('Intention.List', intentionFilterFields, async ({ Intentions }, matching) => ({
      Intentions: await matching(Intentions),
    })),
  };
}
