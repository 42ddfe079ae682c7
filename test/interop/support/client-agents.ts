/**
 * Shared setup for the tests that compare Portolan and Consul client agents: which servers to run, a blocking query
 * loop, and ACL tokens.
 */
import { wantedKinds } from '../../helpers/agents/cluster-kind.ts';
import type { Cluster, Kind, Member } from '../../helpers/agents/cluster.ts';
import { countFrom } from '../../helpers/settings.ts';
import { waitUntil } from '../../helpers/wait.ts';

export const serverCount = countFrom('PORTOLAN_SERVER_COUNT', 3);
export const serverNames = Array.from({ length: serverCount }, (_, at) => `s${at + 1}`);
const serverKinds = (process.env['PORTOLAN_SERVERS'] ?? 'consul,portolan').split(',') as Kind[];

export interface Kinds {
  readonly servers: Kind;
  readonly clients: Kind;
}
/**
 * The combinations of server and client implementations to test. By default, Portolan clients run against Consul
 * servers and against Portolan servers. PORTOLAN_SERVERS selects one server implementation, and PORTOLAN_SERVER_COUNT
 * sets the number of servers (default 3). PORTOLAN_PEERS=consul replaces the Portolan clients with Consul clients, to
 * validate the tests themselves.
 */
export const sidecarCases: readonly Kinds[] = serverKinds.flatMap((servers) =>
  wantedKinds().map((clients) => ({ servers, clients })),
);

/** The timeout for a registration to become visible on all agents (ms). */
export const syncLimitMs = 15_000;
/** The timeout for the catalog to converge after an outage (ms). A failed full sync is retried within 30 s. */
export const recoveryLimitMs = 60_000;
/** The timeout for an agent's next periodic full sync, which runs every 60 to 120 s (ms). */
export const fullSyncLimitMs = 135_000;
/** The timeout for starting a cluster, which can include a wait for a full sync (ms). */
export const setupLimitMs = 300_000;

export interface CatalogService {
  readonly Node: string;
  readonly ServiceID: string;
  readonly ServicePort: number;
}

export const masterToken = '00000000-0000-4000-8000-000000000001';
export const agentToken = '00000000-0000-4000-8000-000000000002';
/** The accessor of the anonymous token, which servers create when they enable ACLs. */
const anonymousAccessor = '00000000-0000-0000-0000-000000000002';
/** The rules of the agent token. */
export const agentRules =
  'node_prefix "" { policy = "write" } service_prefix "" { policy = "read" } agent_prefix "" { policy = "read" }';

export function withToken(token: string): { readonly headers: Readonly<Record<string, string>> } {
  return { headers: token === '' ? {} : { 'X-Consul-Token': token } };
}

/** Returns the ACL settings for a server or a client. */
export function aclSettings(server: boolean): Readonly<Record<string, unknown>> {
  const tokens = { agent: agentToken, ...(server ? { master: masterToken } : {}) };
  return { enabled: true, default_policy: 'deny', tokens };
}

/**
 * Starts the servers and creates a policy and a token for each entry of `tokens`. It waits until every server has them,
 * because a client may query any server and caches a missing token for 30 s.
 */
export async function startServersWithTokens(
  cluster: Cluster,
  tokens: readonly { readonly name: string; readonly secret: string; readonly rules: string }[],
): Promise<void> {
  for (const server of cluster.servers) server.start();
  const leader = await cluster.leader();
  const asMaster = withToken(masterToken);
  await waitUntil(
    () => `the master token to work\n${leader.logTail}`,
    () => leader.get('/v1/acl/tokens', asMaster).then(Boolean, () => false),
  );
  const accessors = [anonymousAccessor];
  for (const { name, secret, rules } of tokens) {
    await leader.put('/v1/acl/policy', { Name: name, Rules: rules }, asMaster);
    const token = { SecretID: secret, Policies: [{ Name: name }] };
    const { AccessorID } = await leader.put<{ AccessorID: string }>('/v1/acl/token', token, asMaster);
    accessors.push(AccessorID);
  }
  for (const server of cluster.servers) {
    await waitUntil(
      () => `${server.name} to have every token\n${server.logTail}`,
      async () => {
        const list = await server
          .get<{ AccessorID: string }[]>('/v1/acl/tokens?stale', asMaster)
          .catch((): { AccessorID: string }[] => []);
        const known = new Set(list.map(({ AccessorID }) => AccessorID));
        return accessors.every((accessor) => known.has(accessor));
      },
    );
  }
}

/**
 * Waits until the catalog has both the leader's registration of a client, which adds the `serfHealth` check, and the
 * client's own, which adds the node metadata. If the two are concurrent, a Consul leader erases the metadata, and the
 * client's next full sync restores it.
 */
export async function waitForNodeMetadata(cluster: Cluster, client: Member, token = ''): Promise<void> {
  const read = <T>(path: string): Promise<T | undefined> =>
    cluster.servers[0]!.get<T>(path, withToken(token)).catch(() => undefined);
  await waitUntil(
    () => `${client.name} to be in the catalog with its metadata\n${client.logTail}`,
    async () => {
      const checks = await read<{ CheckID: string }[]>(`/v1/health/node/${client.name}`);
      if (!checks?.some(({ CheckID }) => CheckID === 'serfHealth')) return false;
      const found = await read<{ Node: { Meta: object | null } } | null>(`/v1/catalog/node/${client.name}`);
      return Object.keys(found?.Node.Meta ?? {}).length > 0;
    },
    fullSyncLimitMs,
  );
}

/**
 * Starts the clients and waits until each has synced its node and has left legacy ACL mode, as its `acls` tag shows. A
 * Consul client takes up to 30 s to notice that all servers support the new ACLs. Until then it cannot resolve tokens
 * without a policy, including the anonymous token.
 */
export async function startClientsWithTokens(cluster: Cluster): Promise<void> {
  const asMaster = withToken(masterToken);
  for (const client of cluster.clients) client.start();
  for (const client of cluster.clients) {
    await waitForNodeMetadata(cluster, client, masterToken);
    await waitUntil(
      () => `${client.name} to have seen that all servers enforce ACLs\n${client.logTail}`,
      async () => {
        const members = await client
          .get<{ Name: string; Tags: Readonly<Record<string, string>> }[]>('/v1/agent/members', asMaster)
          .catch(() => []);
        return members.some(({ Name, Tags }) => Name === client.name && Tags['acls'] === '1');
      },
      recoveryLimitMs,
    );
  }
}

/** Repeats a blocking query in a loop, as API clients do. */
export class Watch {
  readonly path: string;
  last = '';
  readonly #headers: Readonly<Record<string, string>>;
  #open = true;

  constructor(target: Member, path: string, token = '') {
    this.path = path;
    this.#headers = withToken(token).headers;
    void this.#loop(target);
  }

  close(): void {
    this.#open = false;
  }

  async #loop(target: Member): Promise<void> {
    const separator = this.path.includes('?') ? '&' : '?';
    let index = '0';
    while (this.#open) {
      try {
        const { status, text, headers } = await target.request(
          'GET',
          `${this.path}${separator}index=${index}&wait=60s`,
          {
            timeoutMs: 90_000,
            headers: this.#headers,
          },
        );
        if (status !== 200 && status !== 404) throw new Error(text);
        this.last = text;
        index = String(headers['x-consul-index'] ?? '0');
      } catch {
        index = '0';
        await pause(200);
      }
    }
  }
}

export function same(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
