/** Applies random events to the deployment while four services are called on each host, and checks who answers. */
import assert from 'node:assert/strict';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';
import { type Call, loggedCalls, serve, startCaller, wrongAnswers } from '../calls-by-name/checked-calls.ts';
import type { Deployment } from './deployment.ts';
import * as events from './events.ts';

/** The services beside `shop-web`. All use port 80, and a reboot can give each the address or host port of another. */
const neighbours = {
  billing: ['--publish=80'],
  mail: ['--publish=80'],
  orders: ['--label=SERVICE_CLUSTER_PORTS=80'],
};
const services = ['shop-web', ...Object.keys(neighbours)];
const caller = {
  name: 'second-caller',
  image: 'portolan',
  intervalMs: 100,
  targets: services.map((name) => `${name}.virtual.consul:80`),
};
/** Consecutive checks overlap by this time, in ms, because a call is logged only when it ends. */
const overlapMs = 15_000;

export interface RandomEventsOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly moreEvents?: Readonly<Record<string, events.Event>>;
  /** Is called after the recovery from each event. */
  readonly check?: (title: string) => Promise<void>;
}

/** Returns the number of events, and the number of responses to the calls of the second caller. */
export async function applyRandomEvents(
  deployment: Deployment,
  { seed, durationMs, moreEvents = {}, check }: RandomEventsOptions,
): Promise<{ readonly events: number; readonly responses: number }> {
  for (const host of deployment.hosts) {
    for (const [name, options] of Object.entries(neighbours)) await serve(host, name, ...options);
  }
  for (const host of deployment.hosts) {
    await startCaller(host, caller);
    // The port of shop-web is private.
    await host.docker('network', 'connect', 'shop_default', caller.name);
  }
  await deployment.untilHealthy();

  const random = new SeededRandom(seed);
  const all = [...Object.entries(events), ...Object.entries(moreEvents)];
  const totals = { events: 0, responses: 0 };
  const answersSince = async (sinceMs: number): Promise<readonly Call[]> =>
    (await loggedCalls<Call>(deployment.hosts, caller.name, sinceMs)).filter(({ response }) => response !== undefined);

  for (const endMs = Date.now() + durationMs; Date.now() < endMs; totals.events++) {
    const [name, event] = all[Math.floor(random.next() * all.length)]!;
    const order = deployment.startingWith(Math.floor(random.next() * deployment.hosts.length));
    const title = `${name} from ${order[0].name}`;
    const startMs = Date.now();
    await event(deployment, order).catch((cause: Error) => {
      throw new Error(`${title}: ${cause.message}`, { cause });
    });

    const recoveredMs = Date.now();
    await deployment.until(`each host to reach each service after ${title}`, async () => {
      const reached = new Set((await answersSince(recoveredMs)).map(({ from, target }) => `${from} ${target}`));
      return reached.size === deployment.hosts.length * services.length;
    });
    const answers = await answersSince(startMs - overlapMs);
    assert.deepEqual(wrongAnswers(answers), [], title);
    const shopCalls = await deployment.callsSince(startMs - overlapMs);
    const notFromShop = shopCalls.filter(({ instance }) => instance !== undefined && !instance.startsWith('shop-web '));
    assert.deepEqual(notFromShop, [], title);
    await check?.(title);
    console.log(`recovered from ${title}`);
    totals.responses += answers.filter(({ atMs }) => atMs >= startMs).length;
  }
  return totals;
}
