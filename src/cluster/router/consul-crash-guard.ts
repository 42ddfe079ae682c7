/**
 * Rejects requests that would crash a Consul server with a nil pointer dereference, so that users cannot trigger those
 * crashes through this agent.
 */
import { CallError, type CallName, type CallRequest } from '../../base/model/index.ts';
import type { ServersCallName } from '../rpc/index.ts';

const validators: { readonly [M in CallName]?: (request: CallRequest<M>) => string | false } = {
  'Catalog.Register': ({ Checks }) => hasNull(Checks) && 'Checks must not contain null',
  'Coordinate.Update': ({ Coord }) => Coord == null && 'Coord is required',
  'PreparedQuery.Apply': ({ Query }) => Query == null && 'Query is required',
  'Intention.Match': ({ Match }) => Match == null && 'Match is required',
  'Txn.Apply': ({ Ops }) => hasNull(Ops) && 'Ops must not contain null',
  'ConnectCA.ConfigurationSet': ({ Config }) => Config == null && 'Config is required',
  // This router runs only on client agents, and keyring operations are accepted only on server agents.
  'Internal.KeyringOperation': () => 'keyring operations must run against a server node',
};

function hasNull(values: readonly unknown[] | null | undefined): boolean {
  return values?.some((value) => value == null) === true;
}

/** @throws CallError if the request would crash a Consul server. */
export function rejectCrashingRequest(method: ServersCallName, request: unknown): void {
  const problem = (validators as Readonly<Record<string, (request: unknown) => string | false>>)[method]?.(request);
  if (typeof problem === 'string') throw new CallError(problem);
}
