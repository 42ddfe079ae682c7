/**
 * Removes the assumptions about the machine's speed from the recorded HTTP scenarios. Minimum response times stay,
 * because a slow machine cannot violate them. The timers themselves are tested on the virtual clock, in
 * unit/host/checks/check-manager, unit/cluster/server/endpoints/session, unit/cluster/server/forwarding and the tests of blocking queries.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

interface Step {
  readonly about?: string;
  readonly sleep?: number;
  readonly request?: { readonly method: string; path: string };
  readonly expect?: { status?: number; minMs?: number; maxMs?: number };
}

/** The scenarios that must send a request before a short timer of the agent expires, each with its adaptation. */
const timerScenarios: Readonly<Record<string, (steps: readonly Step[]) => Step[]>> = {
  // The requests that must arrive between two runs of the check are omitted.
  'agent-check-thresholds.json': (steps) =>
    steps.filter(({ sleep, about }) => sleep === undefined && about?.startsWith('not enough runs yet') !== true),
  // The node must be deregistered before the query times out.
  'blocking-lists.json': (steps) => JSON.parse(JSON.stringify(steps).replace('&wait=1s"', '&wait=4s"')) as Step[],
  // The lock delay outlasts the scenario, so the sleep and the acquisition that follows it are omitted.
  'session-lock-delay.json': (steps) => withSetting(steps, 'LockDelay', '60s').toSpliced(sleepIndex(steps), 2),
  // The session is destroyed after its renewal instead of expiring, which has the same effects.
  'session-ttl-expiry.json': (steps) => {
    const adapted = withSetting(steps, 'TTL', '3600s').toSpliced(sleepIndex(steps), 1);
    const expiry = adapted.findIndex((step) => step.expect?.minMs !== undefined);
    delete adapted[expiry]!.expect!.minMs;
    const destroy = {
      request: { method: 'PUT', path: '/v1/session/destroy/${s1}' },
      expect: { status: 200, headers: { 'Content-Type': 'application/json', Vary: 'Accept-Encoding' } },
    };
    return adapted.toSpliced(expiry, 0, destroy);
  },
};

const sleepIndex = (steps: readonly Step[]): number => steps.findIndex(({ sleep }) => sleep !== undefined);

/** Replaces each value of the setting that is a whole number of seconds, in requests and in expected responses. */
function withSetting(steps: readonly Step[], setting: string, seconds: string): Step[] {
  return JSON.parse(JSON.stringify(steps), (key, value: unknown) =>
    key === setting && /^\d+s$/.test(String(value)) ? seconds : value,
  ) as Step[];
}

/**
 * Removes the limit on the response time. If the recording shows that a blocking query ended before its `wait`, the
 * query gets a wait beyond the replay's timeout, so that any response proves an early end.
 */
function removeTimeLimit({ request, expect: expected }: Step): void {
  if (request === undefined || expected?.maxMs === undefined) return;
  const waitSeconds = Number(/[?&]wait=(\d+)s/.exec(request.path)?.[1] ?? 0);
  if (expected.maxMs < waitSeconds * 1000) request.path = request.path.replace(/\bwait=\d+s/, 'wait=300s');
  delete expected.maxMs;
}

/** Rewrites the scenarios in `directory`, which must be a copy of the recordings. */
export function removeTimeLimits(directory: string): void {
  for (const name of readdirSync(directory)) {
    const file = join(directory, name);
    const scenario = JSON.parse(readFileSync(file, 'utf8')) as { readonly steps: readonly Step[] };
    const steps = timerScenarios[name]?.(scenario.steps) ?? scenario.steps;
    for (const step of steps) removeTimeLimit(step);
    writeFileSync(file, JSON.stringify({ ...scenario, steps }));
  }
}
