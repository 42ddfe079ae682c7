/** Generates events, coordinate updates, snapshot restores and changes to the settings of the cluster and the agent. */
import { type NodeCoordinate, unmeasuredCoordinate, type UserEvent } from '../../../../src/base/model/index.ts';
import { waitUntil } from '../../../helpers/wait.ts';
import type { Choices } from './choices.ts';
import type { Client } from './client.ts';
import { agentNode, barrier, events, nodes } from './names.ts';
import type { Write, WriteContext, WriteKind } from './write-kind.ts';

export const gossipKeys = [1, 2, 3].map((byte) => Buffer.alloc(32, byte).toString('base64'));

/** Events are delivered in order, so an earlier event has arrived when a later one is listed. */
async function settleEvents(client: Client): Promise<void> {
  const { ID } = JSON.parse((await client.manage('PUT', `/v1/event/fire/${barrier}`)).toString()) as UserEvent;
  await waitUntil('the event', async () => (await client.read<UserEvent[]>('/v1/event/list')).at(-1)?.ID === ID);
}

/** The leader writes coordinates in batches, so an earlier update has been written when a later one is visible. */
async function settleCoordinates(client: Client): Promise<void> {
  const storedHeight = async (): Promise<number> => {
    const [stored] = await client.read<NodeCoordinate[]>(`/v1/coordinate/node/${agentNode}?segment=${barrier}`);
    return stored?.Coord.Height ?? 0;
  };
  const Coord = { ...unmeasuredCoordinate, Height: (await storedHeight()) + 1 };
  await client.manage('PUT', '/v1/coordinate/update', { Node: agentNode, Segment: barrier, Coord });
  await waitUntil('the coordinate', async () => (await storedHeight()) === Coord.Height);
}

function coordinate(c: Choices): Write {
  const Coord = { ...unmeasuredCoordinate, Height: c.number() };
  return { body: { Node: c.spelling(nodes), Segment: c.maybe(0.2, 'other'), Coord } };
}

/** Restores the state that existed at the previous restore request, so that the objects of earlier writes remain. */
async function restore(_: Choices, { client, fixtures }: WriteContext): Promise<Write> {
  const body = fixtures.archive;
  fixtures.archive = await client.manage('GET', '/v1/snapshot');
  return { body };
}

export const clusterWrites: readonly WriteKind[] = [
  {
    route: 'PUT /v1/event/fire/',
    weight: 3,
    generate: (c) => ({ suffix: c.pick(events), body: String(c.number()) }),
    settle: settleEvents,
  },
  { route: 'PUT /v1/coordinate/update', weight: 3, generate: coordinate, settle: settleCoordinates },
  {
    route: 'PUT /v1/connect/ca/configuration',
    generate: (c) => ({ body: { Provider: 'consul', Config: { LeafCertTTL: `${c.number() + 60}m` } } }),
  },
  {
    route: 'PUT /v1/operator/autopilot/configuration',
    generate: (c) => ({
      suffix: c.chance(0.3) ? `?cas=${c.indexOf('autopilot')}` : '',
      body: { MaxTrailingLogs: c.number(), LastContactThreshold: '200ms', ServerStabilizationTime: '10s' },
    }),
  },
  ...['POST', 'PUT', 'DELETE'].map((method): WriteKind => ({
    route: `${method} /v1/operator/keyring`,
    generate: (c) => ({ body: { Key: c.pick(gossipKeys) } }),
  })),
  {
    route: 'PUT /v1/agent/token/',
    generate: (c, { fixtures }) => ({
      suffix: c.pick(['default', 'acl_token']),
      body: { Token: c.pick(fixtures.defaultTokens) },
    }),
  },
  { route: 'PUT /v1/snapshot', generate: restore },
];
