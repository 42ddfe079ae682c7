import { expect, test } from 'vitest';
import { WanMap } from '../../../../src/agent/cluster/wan-map.ts';
import type { Serf } from '../../../../src/gossip/index.ts';
import { type Coordinate, type Member, memberStatus, unmeasuredCoordinate } from '../../../../src/model/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';

/** So far away, s. */
const away = (seconds: number): Coordinate => ({ ...unmeasuredCoordinate, Vec: [seconds, 0, 0, 0, 0, 0, 0, 0] });
const { alive, failed, left } = memberStatus;

/** The pool as a server of `here` sees it: the name of each server, how far it is, and its status. */
function mapOf(servers: readonly (readonly [name: string, seconds: number | undefined, status?: number])[]): WanMap {
  const members = servers.map(([Name, , Status = alive]) => ({
    Name,
    Addr: '192.0.2.1',
    Status,
    Tags: { role: 'consul', dc: Name.split('.')[1]!, port: '8300', vsn: '2', build: '1.8.7:' },
  }));
  const pool = {
    coordinate: away(0),
    cachedCoordinate: (name: string) => {
      const seconds = servers.find(([each]) => each === name)?.[1];
      return seconds === undefined ? undefined : away(seconds);
    },
    members: () => members as unknown as readonly Member[],
  };
  return new WanMap({ pool: () => pool as unknown as Serf, datacenter: 'here', random: new SeededRandom(1) });
}

test('the nearest datacenter comes first, by the middle one of its servers; names decide between equals', () => {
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

test('a datacenter that is cut off is still known, but nobody there is asked', () => {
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

test('a server that joins no other datacenter knows its own', () => {
  const map = new WanMap({ pool: () => undefined, datacenter: 'here', random: new SeededRandom(1) });
  expect([map.datacenters(), map.serversOf('far')]).toEqual([['here'], []]);
});
