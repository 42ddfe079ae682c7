/**
 * Removes the assumptions about the machine's speed and about chance from the recorded HTTP scenarios. Minimum response times stay,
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

/**
 * The interval of a check that must not run, in hours. Its first run comes at a random time within the interval, and its
 * nanoseconds must be a safe integer.
 */
const idleIntervalHours = 2_500;

/** The scenarios that must send a request before a short timer of the agent expires, each with its adaptation. */
const timerScenarios: Readonly<Record<string, (steps: readonly Step[]) => Step[]>> = {
  // The requests that must arrive between two runs of the check are omitted.
  'agent-check-thresholds.json': (steps) =>
    steps.filter(({ sleep, about }) => sleep === undefined && about?.startsWith('not enough runs yet') !== true),
  // The status must be read between an update and the expiry.
  'agent-check-ttl-expiry.json': (steps) => withText(steps, { '"1500ms"': '"8s"' }),
  // Portolan runs a critical check after a second, so the check whose initial output is read starts with a warning.
  'agent-service-snake.json': (steps) =>
    withText(steps, { '"interval":"10m"': `"interval":"${idleIntervalHours}h"`, '"critical"': '"warning"' }),
  // The node must be deregistered before the query times out.
  'blocking-lists.json': (steps) => withText(steps, { '&wait=1s"': '&wait=4s"' }),
  // The initial status of the HTTP check is read.
  'json-decoding.json': (steps) =>
    withText(steps, { '"Interval":600000000000': `"Interval":${idleIntervalHours * 3600e9}` }),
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

/** Replaces texts in the JSON of requests and of expected responses. Each must occur. */
function withText(steps: readonly Step[], replacements: Readonly<Record<string, string>>): Step[] {
  let text = JSON.stringify(steps);
  for (const [recorded, replacement] of Object.entries(replacements)) {
    if (!text.includes(recorded)) throw new Error(`The scenario does not contain ${recorded}`);
    text = text.replaceAll(recorded, replacement);
  }
  return JSON.parse(text) as Step[];
}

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
