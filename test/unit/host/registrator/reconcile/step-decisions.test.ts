import { describe, expect, test } from 'vitest';
import type { Verdict } from '../../../../../src/host/registrator/reconcile/container-lifecycle.ts';
import {
  type Observation,
  planNextStep,
  planStep,
  resultingKind,
  type StepOutcome,
} from '../../../../../src/host/registrator/reconcile/step-decisions.ts';
import { inspectOf, map } from '../../../../helpers/components/registrator.ts';

const web = { publish: { 80: ['8080'] } };
const inspect = inspectOf(web);
const restarting = { ...inspect, State: { Running: true, Restarting: true } };
const serviceWith = (checkId: string) => ({
  id: 'web',
  checks: new Map([[checkId, { status: 'critical', output: '', type: 'ttl' }]]),
});
const plain = serviceWith('service:web');
const marked = serviceWith('service:web:container');

function observed(verdict: Verdict, more: Partial<Observation> = {}): Observation {
  return {
    verdict,
    inspect,
    lastFacts: undefined,
    registered: [plain],
    wasStopping: false,
    nowMs: 0,
    wallMs: 0,
    ...more,
  };
}

describe('the plan of a step', () => {
  test('a running container is mapped with the note and the reaction of its verdict', () => {
    const stop = { note: 'stopping', onStop: 'critical' } as const;
    expect(planStep(observed({ kind: 'present', ...stop }))).toEqual({ action: 'map-running', inspect, ...stop });
  });

  test('an absent container is deregistered', () => {
    expect(planStep(observed({ kind: 'absent' }, { lastFacts: { inspect } }))).toEqual({ action: 'deregister' });
  });

  test.each<[Verdict, string]>([
    [{ kind: 'kept', note: 'exited' }, 'exited'],
    [{ kind: 'kept' }, 'the container was stopped'],
  ])('after a stop, the verdict %j maps the last facts with the note "%s"', (verdict, note) => {
    const more = { lastFacts: { inspect, note: 'stopping' }, wasStopping: true, registered: [marked] };
    expect(planStep(observed(verdict, more))).toEqual({ action: 'map-last-facts', facts: { inspect, note } });
  });

  test.each([
    ['the container has exited without a stop signal', {}],
    ['they were deregistered during the stop', { wasStopping: true, registered: [] }],
  ])('without a note, the services stay as they are if %s', (_title, more) => {
    expect(planStep(observed({ kind: 'kept' }, { lastFacts: { inspect }, ...more }))).toEqual({ action: 'keep' });
  });

  test.each<[string, Partial<Observation>, string]>([
    [
      'keeps services that already report its state',
      { registered: [marked, serviceWith('portolan-container-state:web')] },
      'keep',
    ],
    ['is mapped if one service does not report its state', { registered: [marked, plain] }, 'map-configured-ports'],
    ['is mapped if it has no services', { registered: [] }, 'map-configured-ports'],
    ['is deregistered if it will not restart', { inspect: inspectOf({ running: false }) }, 'deregister'],
    ['is deregistered if it has been removed', { inspect: undefined }, 'deregister'],
  ])('a container that was never seen running %s', (_title, more, action) => {
    expect(planStep(observed({ kind: 'kept', note: 'loop' }, { inspect: restarting, ...more })).action).toBe(action);
  });
});

test('a stopping container is absent only if it deregisters and no service stays as a last instance', () => {
  expect(resultingKind({ kind: 'present', onStop: 'deregister' }, map({}))).toBe('absent');
  expect(resultingKind({ kind: 'present', onStop: 'deregister' }, map(web))).toBe('present');
  expect(resultingKind({ kind: 'present', onStop: 'critical' }, map({}))).toBe('present');
});

describe('the next step', () => {
  const unhealthy = { ...web, health: 'unhealthy', healthIntervalMs: 7000 } as const;
  const mirrored = { mapping: map(unhealthy) };
  const present = { kind: 'present' } as const;

  test.each<[string, Verdict, Partial<StepOutcome>, number | undefined, boolean]>([
    ['waits for an event by default', present, {}, undefined, false],
    ['requests a refused cluster port again', present, { hasRefusedClusterPort: true }, 10_000, false],
    [
      'retries a conflicting ID before the verdict expires',
      { kind: 'kept', recheckMs: 60_000 },
      { hasIdConflict: true },
      5000,
      false,
    ],
    ['follows the shortest delay', present, { addressRetryMs: 500, hasIdConflict: true }, 500, false],
    ['reads the output of a failing HEALTHCHECK that is mirrored', present, mirrored, 7000, false],
    ['does not read it for a stopped container', { kind: 'kept' }, mirrored, undefined, false],
    ['only reviews a stop', { ...present, onStop: 'critical', recheckMs: 9000 }, mirrored, 9000, true],
    ['only reviews a restart loop', { ...present, inferred: 'restart loop', recheckMs: 1000 }, {}, 1000, true],
  ])('%s', (_title, verdict, outcome, recheckMs, isReview) => {
    const observation = observed(verdict, { inspect: inspectOf(unhealthy) });
    expect(planNextStep(observation, { mapping: map(web), ...outcome })).toEqual({ recheckMs, isReview });
  });

  test("reads the output of a failing HEALTHCHECK although the service's alias has no mirror", () => {
    const mapping = map({ ...unhealthy, labels: { SERVICE_ALIAS: 'www' } });
    expect(planNextStep(observed(present, { inspect: inspectOf(unhealthy) }), { mapping }).recheckMs).toBe(7000);
  });

  test('reads the health of a worker again after a pause, because Docker sends no event for it', () => {
    const State = { ...inspect.State, Health: { Status: 'healthy', wasPaused: true } };
    expect(planNextStep(observed(present, { inspect: { ...inspect, State } }), { mapping: map({}) }).recheckMs).toBe(
      30_000,
    );
  });
});
