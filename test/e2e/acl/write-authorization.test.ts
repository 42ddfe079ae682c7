// Sends random writes to all write routes, using tokens with random policies. After each write, the test compares the
// state with the previous one and checks that the token was allowed to make every change.
// PORTOLAN_SEEDS=n runs n seeds; PORTOLAN_SEED=n repeats one.
import { expect, onTestFinished, test } from 'vitest';
import { routes as declaredRoutes } from '../../../src/http/routes/route-table.ts';
import { seedsOf } from '../../helpers/settings.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { startAclAgent } from '../support/acl-agent.ts';
import { managementToken } from '../../helpers/agents/acl.ts';
import { Choices } from './write-authorization/choices.ts';
import { Client } from './write-authorization/client.ts';
import { gossipKeys } from './write-authorization/cluster-writes.ts';
import { createFixtures } from './write-authorization/fixtures.ts';
import { agentNode } from './write-authorization/names.ts';
import { changedKeys, violations } from './write-authorization/oracle.ts';
import { allGrants } from './write-authorization/policies.ts';
import { exemptRoutes, writeKinds } from './write-authorization/routes.ts';
import { takeSnapshot } from './write-authorization/state.ts';
import type { Caller, WriteKind } from './write-authorization/write-kind.ts';

/** After this many writes, a run continues only until each kind has been both accepted and denied. */
const writesMin = 1200;
/** A run fails if some kind has still not been both accepted and denied after this many writes. */
const writesMax = 4000;
/**
 * Config entries can depend on each other so that some kind can no longer be written or deleted. While such a kind is
 * incomplete after `writesMin` writes, the initial state is restored at this interval, in writes.
 */
const resetInterval = 100;
/**
 * The share of writes that use the management token. They create objects that the restricted tokens then try to
 * overwrite.
 */
const managementShare = 0.25;
/**
 * At least this share of the writes with restricted tokens must change the state. The test therefore fails if the agent
 * denies too many writes.
 */
const effectiveShareMin = 0.15;
/** The time limit of one seed on a busy machine, in ms. */
const timeoutMs = 600_000;

const management: Caller = { secret: managementToken, rules: 'the management token', grants: allGrants };
const weightedKinds = writeKinds.flatMap((kind) => Array.from({ length: kind.weight ?? 1 }, () => kind));

/** Returns the name that related kinds share: the kind of config entry, or the path segment after `/v1`. */
function groupOf({ route, variant }: WriteKind): string | undefined {
  return route.includes('/v1/config') ? variant : route.split('/')[2];
}

/** Picks an incomplete kind or another kind, usually a related one, which may create an object that it needs. */
function nextKindFor(c: Choices, incomplete: WriteKind): WriteKind {
  if (c.chance(0.35)) return incomplete;
  return c.pick(c.chance(0.85) ? weightedKinds.filter((kind) => groupOf(kind) === groupOf(incomplete)) : weightedKinds);
}

test('every write route either has a generator or is exempt for a stated reason', () => {
  const writeRoutes = declaredRoutes
    .filter(({ method }) => method !== 'GET')
    .map(({ method, pattern }) => `${method} ${pattern}`);
  const generated = new Set(writeKinds.map(({ route }) => route));
  const exempt = Object.keys(exemptRoutes).filter((route) => exemptRoutes[route]?.trim());
  expect([...generated, ...exempt].sort()).toEqual(writeRoutes.sort());
});

test.each(seedsOf({ quick: 1, soak: 20 }))(
  'no write changes or refers to an object that its token may not write (PORTOLAN_SEED=%i)',
  async (seed) => {
    const agent = await startAclAgent(agentNode, 'dev', { encrypt: gossipKeys[0] });
    onTestFinished(() => agent.close());
    const client = new Client(agent.ports.http);
    onTestFinished(() => client.close());
    const c = new Choices(new SeededRandom(seed));
    const fixtures = await createFixtures(agent, client, c);
    const initialArchive = fixtures.archive;
    c.state = fixtures.initialState;

    // These sets and counts cover only the writes without the management token.
    const neverAccepted = new Set(writeKinds);
    const neverDenied = new Set(writeKinds);
    const lastResponses = new Map<WriteKind, string>();
    const counts = { effective: 0, ineffective: 0 };
    for (let step = 0; step < writesMax; step++) {
      const incomplete = [...neverAccepted, ...neverDenied];
      if (step >= writesMin && incomplete.length === 0) break;
      const lacksConfigEntry = incomplete.some(({ route }) => route.includes('/v1/config'));
      if (step >= writesMin && step % resetInterval === 0 && lacksConfigEntry) {
        await client.manage('PUT', '/v1/snapshot', initialArchive);
        c.state = await takeSnapshot(client);
      }
      const kind = step < writesMin ? c.pick(weightedKinds) : nextKindFor(c, c.pick(incomplete));
      const randomCaller = c.chance(managementShare) ? management : c.pick(fixtures.callers);
      const write = await kind.generate(c, { client, fixtures, caller: randomCaller });
      const { suffix = '', body, caller = randomCaller } = write;
      const [method, pattern] = kind.route.split(' ') as [string, string];
      const response = await client.send(method, pattern + suffix, caller.secret, body);
      await kind.settle?.(client);
      const [before, after] = [c.state, await takeSnapshot(client)];
      c.state = after;

      const text = response.body.toString();
      const request = `${kind.route}${suffix} ${Buffer.isBuffer(body) ? '' : JSON.stringify(body ?? '')}`;
      const context = `step ${step}: ${request} -> ${response.status} ${text}\n${caller.rules}\n`;
      const changed = changedKeys(before, after);
      const isDenied = /Permission denied|denied (due to|by) ACLs/.test(text);
      expect(violations(before, after, caller.grants, kind.route), context).toEqual([]);
      expect(response.status === 200 ? [] : changed, context).toEqual([]);
      if (caller === management) {
        // A logout is denied for every token that no login created.
        expect(isDenied, context).toBe(kind.route === 'POST /v1/acl/logout');
        continue;
      }
      // The later writes are not counted, because they concentrate on the kinds that rarely succeed.
      if (step < writesMin) counts[changed.length > 0 ? 'effective' : 'ineffective']++;
      lastResponses.set(kind, `${response.status} ${text}`);
      if (isDenied) neverDenied.delete(kind);
      if (changed.length > 0) neverAccepted.delete(kind);
    }

    const describeKind = (kind: WriteKind): string => `${kind.route} ${kind.variant ?? ''}: ${lastResponses.get(kind)}`;
    expect(Array.from(neverAccepted, describeKind), 'never accepted').toEqual([]);
    expect(Array.from(neverDenied, describeKind), 'never denied').toEqual([]);
    expect(counts.effective / (counts.effective + counts.ineffective)).toBeGreaterThan(effectiveShareMin);
  },
  timeoutMs,
);
