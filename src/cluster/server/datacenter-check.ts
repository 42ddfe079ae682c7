/** Rejects the calls that are addressed to another datacenter, so that no handler has to check this itself. */
import { CallError, noPathToDatacenter } from '../../base/model/index.ts';
import type { SecureCallName } from './primary/routing.ts';

interface Addressed {
  readonly Datacenter?: string;
  readonly TargetDatacenter?: string;
}

type Rule = (request: Addressed, own: string) => boolean;

const namesOwn: Rule = ({ Datacenter }, own) => Datacenter === own;
/** Old clients send no datacenter with these calls. */
const namesOwnOrNone: Rule = ({ Datacenter }, own) => !Datacenter || Datacenter === own;
const always: Rule = () => true;

/** The methods whose requests need not have this server's datacenter in the field `Datacenter`. */
const exceptions: { readonly [M in SecureCallName]?: Rule } = {
  'Status.Ping': always,
  'Status.RaftStats': always,
  'Status.Leader': namesOwnOrNone,
  'Status.Peers': namesOwnOrNone,
  'Catalog.ListDatacenters': always,
  'Coordinate.ListDatacenters': always,
  // The handler itself sends the operation to all datacenters.
  'Internal.KeyringOperation': always,
  // `Datacenter` names the datacenter whose state is read.
  'FederationState.Get': ({ TargetDatacenter }, own) => TargetDatacenter === own,
};

type AnyHandler = (request: Addressed, signal: AbortSignal | undefined) => Promise<unknown>;

export function withDatacenterCheck<H extends object>(handlers: H, datacenter: string): H {
  const checked = (method: SecureCallName, handler: AnyHandler): AnyHandler => {
    const accepts = exceptions[method] ?? namesOwn;
    return (request, signal) =>
      accepts(request, datacenter) ? handler(request, signal) : Promise.reject(new CallError(noPathToDatacenter));
  };
  const entries = Object.entries(handlers) as [SecureCallName, AnyHandler][];
  return Object.fromEntries(entries.map(([method, handler]) => [method, checked(method, handler)])) as H;
}
