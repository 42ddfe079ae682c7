// Tests the use of services in other datacenters. Queries, including DNS, must fail over during a partition, and
// Connect certificates must be trusted across datacenters, with either Consul or Portolan as the primary.
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../../helpers/agents/cluster-kind.ts';
import { Cluster, type Kind, type Member } from '../../helpers/agents/cluster.ts';
import { Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';

const needs = clusterPrerequisites('interop: other datacenters');
const names = ['dc1', 'dc2', 'dc3'];
/** The duration of the partition, which is too short for gossip to mark a server failed (ms). */
const partitionMs = 2_500;
/** The interval between queries during the partition (ms). */
const queryIntervalMs = 250;

interface Leaf {
  readonly CertPEM: string;
  readonly PrivateKeyPEM: string;
}
interface Roots {
  readonly ActiveRootID: string;
  readonly Roots: readonly { readonly RootCert: string }[];
}

/** Three datacenters of one server each; the first is the primary. */
class Federation {
  readonly #cluster: Cluster;
  readonly members: readonly Member[];

  constructor(consul: string, kinds: readonly Kind[]) {
    this.#cluster = new Cluster({ network: new Network(), consul });
    const addresses: string[] = [];
    this.members = kinds.map((kind, at) => {
      const datacenter = names[at]!;
      const config = { datacenter, primary_datacenter: 'dc1', bootstrap_expect: 1, connect: { enabled: true } };
      const wan = { retry_join: [], retry_join_wan: [...addresses], retry_interval_wan: '1s' };
      const member = this.#cluster.add({
        name: `${datacenter}-host`,
        kind,
        server: true,
        config: { ...config, ...wan },
      });
      addresses.push(member.address);
      return member;
    });
  }

  /**
   * Starts the servers and waits until all datacenters share one CA root. Then registers the service `web` in every
   * datacenter except that of `caller`.
   */
  async start(caller: Member): Promise<void> {
    for (const member of this.members) member.start();
    let missing = '';
    await waitUntil(
      () => `the federation to form: ${missing}`,
      async () => {
        for (const member of this.members) {
          const known = await member.get<string[]>('/v1/catalog/datacenters').catch(() => []);
          const roots = await rootsOf(member).catch(() => undefined);
          missing = `${member.name} knows ${known.join()} and root ${roots?.ActiveRootID}`;
          if (known.length < 3 || !roots?.ActiveRootID) return false;
        }
        const ids = await Promise.all(this.members.map(async (member) => (await rootsOf(member)).ActiveRootID));
        return new Set(ids).size === 1;
      },
    );
    const elsewhere = this.members.filter((member) => member !== caller);
    for (const member of elsewhere) await member.put('/v1/agent/service/register', { Name: 'web', Port: 80 });
    for (const member of elsewhere) {
      await waitUntil(`web in ${member.name}`, async () => {
        const found = await member.get<unknown[]>('/v1/health/service/web?passing');
        return found.length === 1;
      });
    }
  }

  cut(member: Member): void {
    this.#cluster.network.isolate(member.host);
  }

  heal(): void {
    this.#cluster.network.heal();
  }

  async close(): Promise<void> {
    await this.#cluster.close();
  }
}

const rootsOf = async (member: Member): Promise<Roots> => await member.get<Roots>('/v1/connect/ca/roots');
const leafOf = async (member: Member): Promise<Leaf> => await member.get<Leaf>('/v1/agent/connect/ca/leaf/web');

/** Performs a mutual TLS handshake in which each side trusts the roots of its own datacenter. */
async function handshake(server: readonly [Leaf, Roots], client: readonly [Leaf, Roots]): Promise<string> {
  const identity = ([leaf, { Roots }]: readonly [Leaf, Roots]) => ({
    cert: leaf.CertPEM,
    key: leaf.PrivateKeyPEM,
    ca: Roots.map(({ RootCert }) => RootCert),
  });
  const listener = createServer({ ...identity(server), requestCert: true, rejectUnauthorized: true });
  listener.listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const { port } = listener.address() as AddressInfo;
  try {
    const accepted = once(listener, 'secureConnection') as Promise<[TLSSocket]>;
    const refused = once(listener, 'tlsClientError').then(([error]) => Promise.reject(error as Error));
    // Skip the host name check, because services are identified by the URI in their certificate.
    const socket = connect({ ...identity(client), port, host: '127.0.0.1', checkServerIdentity: () => undefined });
    await once(socket, 'secureConnect');
    const [peer] = await Promise.race([accepted, refused]);
    const { subjectaltname = '' } = peer.getPeerCertificate();
    socket.destroy();
    return subjectaltname;
  } finally {
    listener.close();
  }
}

const settings: readonly (readonly [string, readonly Kind[]])[] = [
  ['Portolan as the primary of Consul', ['portolan', 'consul', 'portolan']],
  ['Consul as the primary of Portolan', ['consul', 'portolan', 'portolan']],
  ['all Portolan', ['portolan', 'portolan', 'portolan']],
];

describe.runIf(needs).each(settings)('three datacenters, %s', (_, kinds) => {
  let federation: Federation;
  let caller: Member;
  let elsewhere: readonly Member[];
  beforeAll(async () => {
    federation = new Federation(needs!.consul, kinds);
    caller = federation.members[kinds.indexOf('portolan')]!;
    elsewhere = federation.members.filter((member) => member !== caller);
    await federation.start(caller);
  });
  afterAll(async () => await federation?.close());

  test('services trust each other across datacenters, even during a root rotation', async () => {
    const identities = async () =>
      await Promise.all(
        federation.members.map(async (member) => [await leafOf(member), await rootsOf(member)] as const),
      );
    const expectMutualTrust = async (all: Awaited<ReturnType<typeof identities>>): Promise<void> => {
      for (const server of all) {
        for (const [at, client] of all.entries()) {
          expect(await handshake(server, client)).toMatch(new RegExp(`^URI:spiffe://.*/dc/dc${(at % 3) + 1}/svc/web$`));
        }
      }
    };
    const before = await identities();
    await expectMutualTrust(before);
    const { PrivateKeyPEM: PrivateKey } = before[0]![0];
    const [primary] = federation.members;
    await primary!.put('/v1/connect/ca/configuration', { Provider: 'consul', Config: { PrivateKey } });
    const { ActiveRootID } = await rootsOf(primary!);
    expect(ActiveRootID).not.toBe(before[0]![1].ActiveRootID);
    // Check again during the rotation, while only some datacenters may have the new root.
    await expectMutualTrust([...before, ...(await identities())]);
    for (const member of federation.members) {
      await waitUntil(
        `the new root in ${member.name}`,
        async () => (await rootsOf(member)).ActiveRootID === ActiveRootID,
      );
    }
    await expectMutualTrust([...before, ...(await identities())]);
  });

  test('a prepared query fails over to the next datacenter during a partition', async () => {
    const [first, second] = elsewhere as [Member, Member];
    const Datacenters = elsewhere.map(({ name }) => name.slice(0, 3));
    const query = { Name: 'web', Service: { Service: 'web', Failover: { Datacenters } } };
    const made = await caller.request('POST', '/v1/query', { body: query });
    expect(made.status).toBe(200);
    const addressOf = async (name: string): Promise<string> =>
      (await caller.dns(name, 'A')).map((answer) => (answer.type === 'A' ? answer.data : answer.type)).join();
    for (const [at, member] of elsewhere.entries()) {
      expect(await addressOf(`web.service.${Datacenters[at]}.consul`)).toBe(member.address);
      expect(await caller.get(`/v1/health/service/web?dc=${Datacenters[at]}`)).toMatchObject([
        { Node: { Address: member.address } },
      ]);
    }
    expect(await addressOf('web.query.consul')).toBe(first.address);
    federation.cut(first);
    for (const endMs = Date.now() + partitionMs; Date.now() < endMs;) {
      expect(await addressOf('web.query.consul')).toBe(second.address);
      await new Promise((resolve) => setTimeout(resolve, queryIntervalMs));
    }
    federation.heal();
    await waitUntil(
      'the first datacenter to be used again',
      async () => (await addressOf('web.query.consul')) === first.address,
    );
  });
});
