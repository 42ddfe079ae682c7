// Tests the verdict that `ps`, `doctor` and a deployment get for each state of a container.
import { expect, test } from 'vitest';
import {
  type ContainerVerdict,
  type DetailedCheck,
  drainReason,
  portWaitCheckId,
  portWaitNames,
} from '../../../../src/base/model/index.ts';
import { assess, type Inspection, type RunFacts } from '../../../../src/host/containers/index.ts';

type Given = Partial<Omit<Parameters<typeof assess>[0], 'container'>> &
  Partial<Pick<Inspection, 'state' | 'reportedState' | 'startError' | 'skipped'>> & {
    readonly run?: Partial<RunFacts>;
    readonly deployed?: 'server' | 'job';
  };
type Case = [title: string, Given, ContainerVerdict];

const nowMs = 1_000_000;

/** By default, the container has been running for a long time, and has no checks. */
function verdictOf({ state = 'running', reportedState, startError, skipped = [], deployed, ...given }: Given) {
  const run: RunFacts = {
    ...{ createdMs: 0, startedMs: 0, exitedMs: 0, exitCode: 0, wasOutOfMemory: false },
    ...{ restarts: 0, restartsAlways: false, stopSignal: 15, ...given.run },
  };
  const container: Inspection = {
    ...{ id: 'a', name: 'a', image: 'orders:2', state, startedAt: '', run, services: [], skipped },
    ...(reportedState && { reportedState }),
    ...(startError !== undefined && { startError }),
    ...(deployed && { deployment: { ...run, mayComplete: deployed === 'job' } }),
  };
  return assess({
    ...{ container, checks: [], ending: undefined, lastRun: undefined, lastCause: undefined, keepsCrashing: false },
    ...{ isAtProcessLimit: false, hasNeverPassed: false, hasNeverWorked: false, previous: undefined, nowMs, ...given },
  });
}

const critical = (CheckID: string, more: Partial<DetailedCheck> = {}): DetailedCheck =>
  ({
    CheckID,
    ServiceID: 'web',
    Name: '',
    Type: 'http',
    Status: 'critical',
    Output: '',
    Notes: '',
    ...more,
  }) as DetailedCheck;
const failing = critical('service:web');
const portWait = (state: keyof typeof portWaitNames): DetailedCheck =>
  critical(portWaitCheckId('web'), { Name: portWaitNames[state], Type: 'ttl' });
const memoryKills = { count: 1, at: nowMs };

test.each<Case>([
  ['works', {}, { state: 'running' }],
  ['is healthy', { run: { health: 'healthy' } }, { state: 'healthy', health: 'healthy' }],
  ['is unhealthy', { run: { health: 'unhealthy' } }, { state: 'unhealthy', health: 'unhealthy', fault: 'unhealthy' }],
  ['has a failing check', { checks: [failing] }, { state: 'unhealthy', fault: 'check-failing' }],
  [
    'has a passing and a failing check',
    { checks: [critical('other', { Status: 'passing' }), failing] },
    { state: 'unhealthy', fault: 'check-failing' },
  ],
  [
    'has a failing check in the start period of its HEALTHCHECK',
    { checks: [failing], run: { health: 'starting' } },
    { state: 'starting', health: 'starting' },
  ],
  [
    'has a passing check and one without a result',
    { checks: [critical('other', { Status: 'passing' }), critical('new', { hasResult: false })] },
    { state: 'starting' },
  ],
  ['has a failing check while its port opens', { checks: [failing, portWait('starting')] }, { state: 'starting' }],
  [
    'has not opened its port in time',
    { checks: [portWait('failing')] },
    { state: 'unhealthy', fault: 'check-failing' },
  ],
  [
    'has a failed HEALTHCHECK while its port opens',
    { checks: [critical('service:web:health', { Type: 'ttl' }), portWait('starting')] },
    { state: 'unhealthy', fault: 'check-failing' },
  ],
  ['has an unused port', { checks: [portWait('unused')] }, { state: 'running' }],
  ['is in maintenance', { checks: [failing, critical('_service_maintenance:web')] }, { state: 'maintenance' }],
  [
    'is drained',
    { checks: [critical('_service_maintenance:web', { Notes: drainReason(nowMs) })] },
    { state: 'drained' },
  ],
  [
    'has a failing check and one without a result',
    { checks: [failing, critical('new', { hasResult: false })] },
    { state: 'unhealthy', fault: 'check-failing' },
  ],
  ['is at its process limit', { isAtProcessLimit: true }, { state: 'unhealthy', fault: 'process-limit' }],
  ['has never passed', { hasNeverPassed: true }, { state: 'running', hasNeverPassed: true }],
  ['has lost a child process for lack of memory', { memoryKills }, { state: 'running', memoryKills }],
  [
    'is deployed and stopping',
    { deployed: 'server', reportedState: 'stopping' },
    { state: 'unhealthy', fault: 'stopped' },
  ],
  ['is paused', { state: 'paused', checks: [failing], memoryKills }, { state: 'paused' }],
  ['is deployed and paused', { state: 'paused', deployed: 'server' }, { state: 'paused', fault: 'paused' }],
])('a running container that %s', (_, given, verdict) => {
  expect(verdictOf(given)).toEqual(verdict);
});

const finished = { state: 'exited', ending: 'finished', lastCause: 'finished' } as const;
const exit = { code: 0, cause: 'finished' };
const notStarted = { state: 'created', startError: 'port is already allocated' };

test.each<Case>([
  ['has finished', finished, { state: 'exited', exit }],
  [
    'has run out of memory, which only Docker has recorded',
    { state: 'exited', run: { exitCode: 137, wasOutOfMemory: true } },
    { state: 'exited', exit: { code: 137, likelyCause: 'out-of-memory', wasOutOfMemory: true } },
  ],
  [
    'is a deployed server whose exit with code 0 the agent has missed',
    { state: 'exited', ending: 'stopped', deployed: 'server' },
    { state: 'exited', fault: 'stopped', exit: { code: 0, likelyCause: 'finished' } },
  ],
  [
    'is a deployed job whose failure has no cause yet',
    { state: 'exited', deployed: 'job', run: { exitCode: 3 } },
    { state: 'exited', exit: { code: 3, likelyCause: 'crashed' } },
  ],
  ['is a deployed job that is being removed', { state: 'removing', deployed: 'job' }, { state: 'removing' }],
  ['is a deployed job and has finished', { ...finished, deployed: 'job' }, { state: 'completed', exit }],
  [
    'is a deployed server and has finished',
    { ...finished, deployed: 'server' },
    { state: 'exited', fault: 'exited', exit },
  ],
  [
    'has crashed',
    { state: 'exited', ending: 'crashed', lastCause: 'crashed', run: { exitCode: 3 } },
    { state: 'exited', fault: 'crashed', exit: { code: 3, cause: 'crashed' } },
  ],
  [
    'has exited for an unknown reason, and still has a failing check',
    { state: 'exited', checks: [failing], run: { exitCode: 3 } },
    { state: 'exited', exit: { code: 3, likelyCause: 'crashed' } },
  ],
  ['was only created', { state: 'created' }, { state: 'created' }],
  [
    'is deployed and was only created',
    { state: 'created', deployed: 'job' },
    { state: 'created', fault: 'not-started' },
  ],
  [
    'could not start',
    { ...notStarted, skipped: [{ meant: true }, { meant: false }] },
    { state: 'created', fault: 'start-failed' },
  ],
  ['is ignored and could not start', { ...notStarted, skipped: [{ meant: true }] }, { state: 'created' }],
])('a stopped container that %s', (_, given, verdict) => {
  expect(verdictOf(given)).toEqual(verdict);
});

const ran = (durationMs: number, exitCode: number, exitedMs = nowMs): Partial<RunFacts> => ({
  ...{ startedMs: exitedMs - durationMs, exitedMs, exitCode, restartsAlways: true },
});
const unconfirmed = (run: Partial<RunFacts>): Partial<RunFacts> => ({ ...run, isExitUnconfirmed: true });
const loop = { state: 'restarting', fault: 'restart-loop' } as const;
const batch = { state: 'restarting', isBatchWorker: true };
const crash = { state: 'restarting', hasJustRestarted: true };

test.each<Case>([
  ['a failed start', { state: 'restarting', run: ran(9_999, 1) }, loop],
  ['a crash', { state: 'restarting', run: ran(10_000, 1) }, crash],
  ['a batch', { state: 'restarting', run: ran(3_000, 0) }, batch],
  [
    'a batch without a passing check',
    { state: 'restarting', run: ran(3_000, 0), hasNeverPassed: true },
    { ...batch, ...loop, hasNeverPassed: true },
  ],
  [
    'a crash without a passing check',
    { state: 'restarting', run: ran(10_000, 1), hasNeverPassed: true },
    { ...crash, hasNeverPassed: true },
  ],
  ['a batch that Docker has not yet answered', { ...finished, run: ran(3_000, 0, nowMs - 4_999) }, batch],
  [
    'a batch that Docker has ignored for 5 s',
    { ...finished, run: ran(3_000, 0, nowMs - 5_000) },
    { state: 'exited', exit },
  ],
  [
    'a batch without a restart policy',
    { ...finished, run: { ...ran(3_000, 0), restartsAlways: false } },
    { state: 'exited', exit },
  ],
  [
    'docker stop',
    { state: 'exited', ending: 'stopped', run: ran(3_000, 0) },
    { state: 'exited', exit: { code: 0, likelyCause: 'stopped' } },
  ],
])('a container with a restart policy after %s', (_, given, verdict) => {
  expect(verdictOf(given)).toEqual(verdict);
});

const onFailure = (restarts: number): Partial<RunFacts> => ({ ...ran(60_000, 1), restartsAlways: false, restarts });
const crashed = { state: 'exited', fault: 'crashed', exit: { code: 1, likelyCause: 'crashed' } } as const;

test.each<Case>([
  ['a batch', { ending: 'finished', run: ran(3_000, 0, nowMs - 60_000) }, batch],
  ['a crash', { ending: 'crashed', run: ran(60_000, 1) }, crash],
  ['a lack of memory', { ending: 'out-of-memory', run: ran(60_000, 137) }, crash],
  [
    'docker stop',
    { ending: 'stopped', run: ran(60_000, 0) },
    { state: 'exited', exit: { code: 0, likelyCause: 'stopped' } },
  ],
  ['a failed start, late', { ending: 'crashed', run: ran(60_000, 1), lastRun: { exitCode: 1, durationMs: 500 } }, loop],
  ['a crash with the policy on-failure', { ending: 'crashed', run: onFailure(1) }, crashed],
  ['a loop with the policy on-failure', { ending: 'crashed', run: onFailure(3), keepsCrashing: true }, loop],
  ['a loop of manual starts', { ending: 'crashed', run: onFailure(0), keepsCrashing: true }, crashed],
])('while only an event has reported %s', (_, given, verdict) => {
  expect(verdictOf({ ...given, state: 'exited', run: unconfirmed(given.run!) })).toEqual(verdict);
});

const restarted = { restarts: 1, startedMs: nowMs - 9_999 };
const longRun = { exitCode: 1, durationMs: 60_000 };
const recycling = { keepsCrashing: true, lastRun: longRun };

test.each<Case>([
  ['a user', { run: { ...restarted, restarts: 0 } }, { state: 'running' }],
  ['Docker 10 s ago', { run: { ...restarted, startedMs: nowMs - 10_000 } }, { state: 'running' }],
  ['Docker after a crash', { run: restarted, lastRun: longRun }, { ...crash, state: 'running' }],
  ['Docker after a batch', { run: restarted, lastRun: { ...longRun, exitCode: 0 } }, { ...batch, state: 'running' }],
  [
    'Docker after a batch that only an inspection has shown',
    { run: restarted, previous: batch },
    { ...batch, state: 'running' },
  ],
  ['Docker after a failed start', { run: restarted, previous: loop }, loop],
  ['Docker in a loop whose exits the agent has missed', { reportedState: 'restart-loop' }, loop],
  ['Docker after each long run', recycling, { ...loop, isRecycling: true }],
  ['Docker after each long run without ever working', { ...recycling, hasNeverWorked: true }, loop],
  ['Docker after each long run at its process limit', { ...recycling, isAtProcessLimit: true }, loop],
  ['Docker after each short run', { ...recycling, lastRun: { ...longRun, durationMs: 500 } }, loop],
])('a container that was started by %s', (_, given, verdict) => {
  expect(verdictOf(given)).toEqual(verdict);
});
