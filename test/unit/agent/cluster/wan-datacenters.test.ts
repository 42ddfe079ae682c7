import { expect, test } from 'vitest';
import { WanDatacenters } from '../../../../src/agent/cluster/wan-datacenters.ts';
import type { Serf } from '../../../../src/cluster/gossip/index.ts';
import { type Coordinate, type Member, memberStatus, unmeasuredCoordinate } from '../../../../src/base/model/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';

/** Returns a network coordinate at this round-trip time from the origin, in seconds. */
const coordinateAt = (seconds: number): Coordinate => ({
  ...unmeasuredCoordinate,
  Vec: [seconds, 0, 0, 0, 0, 0, 0, 0],
});
const { alive, failed, left } = memberStatus;

/** Builds the WAN map as a server in datacenter `here` sees it, from each server's name, distance and status. */
function mapOf(
  servers: readonly (readonly [name: string, seconds: number | undefined, status?: number])[],
): WanDatacenters {
  const members = servers.map(([Name, , Status = alive]) => ({
    Name,
    Addr: '192.0.2.1',
    Status,
    Tags: { role: 'consul', dc: Name.split('.')[1]!, port: '8300', vsn: '2', build: '1.8.7:' },
  }));
  const pool = {
    coordinate: coordinateAt(0),
    cachedCoordinate: (name: string) => {
      const seconds = servers.find(([each]) => each === name)?.[1];
      return seconds === undefined ? undefined : coordinateAt(seconds);
    },
    members: () => members as unknown as readonly Member[],
  };
  return new WanDatacenters({ pool: () => pool as unknown as Serf, datacenter: 'here', random: new SeededRandom(1) });
}

test('datacenters are sorted by the median distance of their servers, then by name', () => {
  const map = mapOf([
    ['a.far', 0.3],
    ['a.here', 0],
    ['a.odd', 0.001],
    ['b.odd', 0.2],
    ['c.odd', 0.25],
    ['a.near', 0.02],
    ['a.same', 0.02],
    ['a.unmeasured', undefined],
    ['a.gone', 0.01, left],
  ]);
  expect(map.datacenters()).toEqual(['here', 'near', 'same', 'odd', 'far', 'unmeasured']);
});

test('an unreachable datacenter is still listed, but has no servers to call', () => {
  const map = mapOf([
    ['a.far', 0.3, failed],
    ['b.far', 0.3, failed],
    ['a.near', 0.1],
    ['b.near', 0.1, failed],
  ]);
  expect(map.datacenters()).toEqual(['here', 'near', 'far']);
  expect(map.serversOf('far')).toEqual([]);
  expect(map.serversOf('near')).toMatchObject([{ name: 'a.near', datacenter: 'near', port: 8300 }]);
});

test('a server without a WAN pool lists only its own datacenter', () => {
  const map = new WanDatacenters({ pool: () => undefined, datacenter: 'here', random: new SeededRandom(1) });
  expect([map.datacenters(), map.serversOf('far')]).toEqual([['here'], []]);
});
