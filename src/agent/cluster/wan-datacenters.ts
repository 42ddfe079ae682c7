/**
 * Lists the datacenters and their servers from the WAN pool, nearest first. Cross-datacenter RPCs go to one of these
 * servers, and a failover tries the datacenters in this order.
 */
import { type ConsulServer, parseConsulServer, type Serf } from '../../cluster/gossip/index.ts';
import { type Random, shuffled } from '../../base/interfaces/index.ts';
import { coordinateDistance, memberStatus } from '../../base/model/index.ts';
import type { RpcServerAddress } from '../../cluster/rpc/index.ts';
import type { Wan, WanCoordinates } from '../../cluster/server/index.ts';

export class WanDatacenters implements Omit<Wan, 'disconnect'> {
  readonly #pool: () => Serf | undefined;
  readonly #datacenter: string;
  readonly #random: Random;

  /** @param options.pool returns the WAN pool. It is a function because the pool is created after this map. */
  constructor(options: {
    readonly pool: () => Serf | undefined;
    readonly datacenter: string;
    readonly random: Random;
  }) {
    this.#pool = options.pool;
    this.#datacenter = options.datacenter;
    this.#random = options.random;
  }

  datacenters(): readonly string[] {
    const distances = new Map<string, number>([[this.#datacenter, 0]]);
    const localCoordinate = this.#pool()?.coordinate ?? undefined;
    const samples = new Map<string, number[]>();
    for (const server of this.#servers()) {
      if (server.datacenter === this.#datacenter) continue;
      const remoteCoordinate = this.#pool()?.cachedCoordinate(server.name);
      const rtt =
        localCoordinate === undefined || remoteCoordinate === undefined
          ? Number.POSITIVE_INFINITY
          : coordinateDistance(localCoordinate, remoteCoordinate);
      samples.set(server.datacenter, [...(samples.get(server.datacenter) ?? []), rtt]);
    }
    for (const [datacenter, rtts] of samples) distances.set(datacenter, median(rtts));
    return [...distances]
      .sort(([a, rttA], [b, rttB]) => (rttA === rttB ? (a < b ? -1 : 1) : rttA - rttB))
      .map(([datacenter]) => datacenter);
  }

  serversOf(datacenter: string): readonly RpcServerAddress[] {
    const servers = this.#servers().filter(
      (server) => server.datacenter === datacenter && server.status === memberStatus.alive,
    );
    return shuffled(servers, this.#random).map(({ name, address, port }) => ({ name, datacenter, address, port }));
  }

  coordinates(): WanCoordinates {
    const pool = this.#pool();
    const byDatacenter = new Map<string, WanCoordinates[number]['Coordinates'][number][]>();
    for (const { name, datacenter } of this.#servers()) {
      const Coord = pool?.cachedCoordinate(name);
      const list = byDatacenter.get(datacenter) ?? [];
      byDatacenter.set(datacenter, list);
      // The node name is reported without its datacenter suffix.
      if (Coord !== undefined) list.push({ Node: name.slice(0, -(datacenter.length + 1)), Segment: '', Coord });
    }
    return [...byDatacenter].map(([Datacenter, Coordinates]) => ({ Datacenter, AreaID: 'wan', Coordinates }));
  }

  #servers(): readonly ConsulServer[] {
    return (this.#pool()?.members() ?? [])
      .map(parseConsulServer)
      .filter((server): server is ConsulServer => server !== null && server.status !== memberStatus.left);
  }
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)]!;
}
