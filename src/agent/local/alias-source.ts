/** Provides the data for alias checks, from the local state or from blocking catalog queries for another node. */
import type { AliasedCheck, AliasResult, AliasSource, AliasView } from '../../host/checks/index.ts';
import type { Clock } from '../../base/interfaces/index.ts';
import { followQuery, messageOf } from '../../base/lib/index.ts';
import { type HealthCheck, isAclDenial, type NamedCaller } from '../../base/model/index.ts';
import type { LocalState } from './local-state.ts';

/**
 * The delay before a failed query is retried, in ms. A long delay gives the servers time to elect a leader. It is
 * acceptable because the query runs in the background.
 */
const retryMs = 5_000;

export function createAliasSource(dependencies: {
  readonly state: LocalState;
  readonly caller: NamedCaller;
  readonly datacenter: string;
  readonly clock: Clock;
  /** Returns the token for checks that were registered without one. */
  readonly defaultToken?: () => string;
}): AliasSource {
  const { state, caller, datacenter, clock, defaultToken } = dependencies;
  const local: AliasView = {
    hasService: (id) => state.services.has(id),
    checks: function* (serviceId) {
      for (const owner of new Set(['', serviceId])) {
        for (const id of state.checkIdsOf(owner)) {
          const { check, details } = state.checks.get(id)!;
          yield { ...check, privateOutput: details.privateOutput };
        }
      }
    },
  };

  function follow(
    node: string,
    token: string,
    onView: (view: AliasResult) => void,
    signal: AbortSignal,
  ): Promise<void> {
    return followQuery({
      clock,
      signal,
      read: async (index) => {
        const request = {
          Datacenter: datacenter,
          Node: node,
          AllowStale: true,
          Token: token || (defaultToken?.() ?? ''),
        };
        const checks = await caller.call('Health.NodeChecks', { ...request, MinQueryIndex: index }, signal);
        const { NodeServices } = await caller.call('Catalog.NodeServices', request, signal);
        const serviceIds = NodeServices && [...NodeServices.Services].map(([id]) => id);
        onView(serviceIds && viewOf(serviceIds, checks.HealthChecks));
        return { index: checks.Index };
      },
      onError: (error) => {
        if (isAclDenial(error)) onView({ denial: messageOf(error) });
        return retryMs;
      },
    });
  }

  return {
    local: () => local,
    onLocalChange: (serviceId, callback) => state.onChangeOf(serviceId, callback),
    watchNode(node, onView, token) {
      const stop = new AbortController();
      void follow(node, token, onView, stop.signal);
      return () => stop.abort();
    },
  };
}

function viewOf(serviceIds: readonly string[], checks: readonly HealthCheck[]): AliasView {
  const ids = new Set(serviceIds);
  return { hasService: (id) => ids.has(id), checks: (): Iterable<AliasedCheck> => checks };
}
