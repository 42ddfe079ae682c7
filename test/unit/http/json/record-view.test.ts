/** Tests that cached JSON equals freshly encoded JSON and is computed only once. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { encodeGoJson } from '../../../../src/base/codec/index.ts';
import { ListEncoder, MapEncoder } from '../../../../src/http/json/cached-list-encoders.ts';
import {
  NodeDumpEncoder,
  nodeInfoBody,
  nodeServiceListBody,
  nodeServicesBody,
  ServiceRowEncoder,
} from '../../../../src/http/json/nested-lists.ts';
import { nodeInfoView, nodeView, serviceView } from '../../../../src/http/json/record-view.ts';
import type { Body, JsonBody } from '../../../../src/http/response.ts';
import type { Node, NodeInfo, NodeService } from '../../../../src/base/model/index.ts';
import { BusyClock } from '../../../helpers/busy-clock.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

interface Row {
  readonly name: string;
}
const view = ({ name }: Row): { Name: string; Empty: undefined } => ({ Name: name, Empty: undefined });
const rows = fc.dictionary(
  fc.string({ unit: 'binary' }),
  fc.string().map((name): Row => ({ name })),
);
/** Returns the text of a body that is built either synchronously or in time slices. */
const textOf = async (body: JsonBody | Promise<JsonBody>): Promise<string> =>
  Buffer.from(((await body) as Body).bytes).toString();
const clock = new VirtualClock();
const layouts = [{ pretty: false }, { pretty: true }] as const;

describe.each(layouts)('record encoders with the layout %j', (layout) => {
  test('records are encoded as an object with sorted keys', async () => {
    await fc.assert(
      fc.property(rows, async (record) => {
        const map = new Map(Object.entries(record).toSorted(([a], [b]) => (a < b ? -1 : 1)));
        const expected = encodeGoJson(new Map([...map].map(([id, row]) => [id, view(row)])), layout);
        expect(await textOf(new MapEncoder(view).body(map, { ...layout, clock }))).toBe(expected);
      }),
    );
  });

  test('a list is encoded as an array', async () => {
    await fc.assert(
      fc.property(rows, async (record) => {
        const list = Object.values(record);
        expect(await textOf(new ListEncoder(view).body(list, { ...layout, clock }))).toBe(
          encodeGoJson(list.map(view), layout),
        );
      }),
    );
  });

  test('the same map object gets the same cached body, and an equal copy of the map gets a new body', () => {
    const encoder = new MapEncoder(view);
    const map = new Map([['a', { name: 'x' }]]);
    expect(encoder.body(map, { ...layout, clock })).toBe(encoder.body(map, { ...layout, clock }));
    expect(encoder.body(new Map(map), { ...layout, clock })).not.toBe(encoder.body(map, { ...layout, clock }));
  });
});

test('only the changed record of a list is encoded again', async () => {
  const seen: string[] = [];
  const encoder = new ListEncoder<Row>((row) => {
    seen.push(row.name);
    return { Name: row.name };
  });
  const [a, b, c] = [{ name: 'a' }, { name: 'b' }, { name: 'c' }] as const;
  await encoder.body([a, b], { pretty: false, clock });
  await encoder.body([a, c], { pretty: false, clock });
  expect(seen).toEqual(['a', 'b', 'c']);
});

const service = (at: number): NodeService => ({
  ...serviceRecord({ name: `web-${at}`, port: at, tags: at % 2 === 0 ? null : ['<a>'], meta: { b: '"', a: '\n' } }),
  CreateIndex: at,
});

describe.each(layouts)('a node with many services, with the layout %j', (layout) => {
  const info: NodeInfo = {
    ID: 'id',
    Node: 'one',
    Address: '192.0.2.1',
    TaggedAddresses: null,
    Meta: { b: '1', a: '2' },
    Services: Array.from({ length: 60 }, (_, at) => service(at)),
    Checks: [],
  };
  const node: Node = { ...info, Datacenter: 'dc1', CreateIndex: 1, ModifyIndex: 2 };

  test(
    'a node with many services is encoded in chunks with the same result as in one pass',
    { tags: 'ci' },
    async () => {
      expect(await textOf(nodeInfoBody(info, { ...layout, clock }))).toBe(encodeGoJson(nodeInfoView(info), layout));
      const few = { ...info, Services: info.Services.slice(0, 2) };
      expect(await textOf(new NodeDumpEncoder().body([few, info, few], { ...layout, clock }))).toBe(
        encodeGoJson([few, info, few].map(nodeInfoView), layout),
      );
    },
  );

  test("encoding a node's many services in chunks gives the same JSON as encoding them in one pass", async () => {
    const byId = new Map(info.Services.map((each) => [each.ID, each] as const).sort(([a], [b]) => (a < b ? -1 : 1)));
    const Services = new Map([...byId].map(([id, each]) => [id, serviceView(each)]));
    expect(await textOf(nodeServicesBody(node, byId, { ...layout, clock }))).toBe(
      encodeGoJson({ Node: nodeView(node), Services }, layout),
    );
    for (const list of [info.Services, [], null]) {
      expect(await textOf(nodeServiceListBody(node, list, { ...layout, clock }))).toBe(
        encodeGoJson({ Node: nodeView(node), Services: list?.map(serviceView) ?? null }, layout),
      );
    }
    expect(await textOf(nodeServiceListBody(null, null, { ...layout, clock }))).toBe(
      encodeGoJson({ Node: null, Services: null }, layout),
    );
  });
});

test.each(layouts)(
  'encoding a UI row with 3,000 nodes in time slices gives the same JSON as encoding it at once (layout %j)',
  { tags: 'ci' },
  async (layout) => {
    const names = Array.from({ length: 3000 }, (_, at) => `n-${at}`);
    const list = [
      { Name: 'a', Kind: undefined, Nodes: names, InstanceCount: names.length },
      { Name: 'b', Kind: 'x', Nodes: null, InstanceCount: 0 },
    ];
    const busy = new BusyClock();
    expect(await textOf(new ServiceRowEncoder().body(list, { ...layout, clock: busy }))).toBe(
      encodeGoJson(list, layout),
    );
    expect(busy.yields).toBeGreaterThan(4);
  },
);

test.each([true, false])(
  'a record in two maps is encoded once with caching and twice without (caching: %s)',
  async (isCached) => {
    let made = 0;
    const encoder = new MapEncoder(
      (row: Row) => {
        made++;
        return view(row);
      },
      { isCached },
    );
    const row = { name: 'x' };
    for (const map of [new Map([['a', row]]), new Map([['a', row]])]) {
      expect(await textOf(encoder.body(map, { pretty: false, clock }))).toBe('{"a":{"Name":"x"}}');
    }
    expect(made).toBe(isCached ? 1 : 2);
  },
);
