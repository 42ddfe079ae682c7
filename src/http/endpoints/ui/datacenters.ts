/**
 * `/v1/internal/ui/datacenters`: reports each datacenter's reachability, leader and replication lag. Datacenters are
 * queried in parallel with a timeout, so an unreachable one does not block the others.
 */
import { hostPort, messageOf, withTimeout } from '../../../base/lib/index.ts';
import type { CheckServiceNode, ReplicationState, WriteRequest } from '../../../base/model/index.ts';
import type { EndpointContext } from '../../endpoint-context.ts';
import type { Endpoint } from '../../endpoint.ts';
import { parseTarget } from '../../read-options.ts';
import type { ApiRequest } from '../../request.ts';
import { type HttpResponse, json } from '../../response.ts';

/** The timeout per datacenter (ms), enough for several round trips around the world. */
const timeoutMs = 2_000;

export interface DatacenterView {
  readonly Name: string;
  /** Whether the other datacenters replicate from this one. */
  readonly Primary: boolean;
  /** The leader's node name, or its address if the token cannot read the node. "" if there is no leader. */
  readonly Leader: string;
  /** The number of servers and of healthy servers. Both are 0 if the token cannot read them. */
  readonly Servers: number;
  readonly Healthy: number;
  /** The reason why the datacenter did not respond, or "". */
  readonly Error: string;
  /**
   * The status of replication from the primary datacenter, or null if the servers do not report it, as with Consul
   * servers.
   */
  readonly Copies: readonly ReplicationState[] | null;
}

export function datacenterEndpoints(api: EndpointContext): readonly Endpoint[] {
  return [{ pattern: '/v1/internal/ui/datacenters', methods: { GET: (request) => listDatacenters(api, request) } }];
}

async function listDatacenters(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const target = parseTarget(request, api.options());
  const names = await api.caller.call('Catalog.ListDatacenters', {});
  const states = await Promise.all(names.map((Datacenter) => stateOf(api, { ...target, Datacenter })));
  const primary = states.find((state) => state.primary !== undefined)?.primary;
  const views = states.map(({ view }): DatacenterView => ({ ...view, Primary: view.Name === primary }));
  return json(request, views);
}

interface State {
  readonly view: Omit<DatacenterView, 'Primary'>;
  /** The primary datacenter according to these servers, or undefined if they do not report it. */
  readonly primary: string | undefined;
}

async function stateOf(api: EndpointContext, target: WriteRequest): Promise<State> {
  const late = (): Error => new Error(`no response within ${timeoutMs / 1000} s`);
  try {
    return await withTimeout(api.clock, timeoutMs, late, undefined, (signal) => queryDatacenter(api, target, signal));
  } catch (error) {
    const emptyFields = { Leader: '', Servers: 0, Healthy: 0, Copies: null };
    return { view: { Name: target.Datacenter, ...emptyFields, Error: messageOf(error) }, primary: undefined };
  }
}

async function queryDatacenter(api: EndpointContext, target: WriteRequest, signal: AbortSignal): Promise<State> {
  const { caller } = api;
  const [address, { Nodes: servers }, { Copies, primary }] = await Promise.all([
    caller.call('Status.Leader', target, signal),
    caller.call('Health.ServiceNodes', { ...target, ServiceName: 'consul', AllowStale: true }, signal),
    replicationOf(api, target, signal),
  ]);
  const leader = servers.find(
    ({ Node, Service }) => address === hostPort(Service.Address || Node.Address, Service.Port),
  );
  const view = {
    Name: target.Datacenter,
    Leader: leader?.Node.Node ?? address,
    Servers: servers.length,
    Healthy: servers.filter(isHealthy).length,
    Error: '',
    Copies,
  };
  return { view, primary };
}

/**
 * Returns the replication status of a datacenter. If `Internal.Copies` fails, as it does on Consul servers, only the
 * ACL replication status is read. If that fails too, for example without a leader, no error is reported, because the
 * `Leader` field already shows that problem.
 */
async function replicationOf(
  api: EndpointContext,
  target: WriteRequest,
  signal: AbortSignal,
): Promise<Pick<DatacenterView, 'Copies'> & Pick<State, 'primary'>> {
  try {
    const { Copies, Primary: primary } = await api.caller.call('Internal.Copies', target, signal);
    return { Copies, primary };
  } catch {
    const acl = await api.caller.call('ACL.ReplicationStatus', target, signal).catch(() => undefined);
    if (acl?.Enabled !== true) return { Copies: null, primary: undefined };
    const { LastSuccess, LastError, ReplicationType } = acl;
    const Error = Date.parse(LastError) > Date.parse(LastSuccess) ? 'the last attempt failed' : '';
    return { Copies: [{ What: `ACL ${ReplicationType}`, LastSuccess, Error }], primary: acl.SourceDatacenter };
  }
}

function isHealthy({ Checks }: CheckServiceNode): boolean {
  return Checks.every(({ Status }) => Status !== 'critical');
}
