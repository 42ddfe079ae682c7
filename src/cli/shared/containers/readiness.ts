/** Tells a deployment, from the agent's verdicts, whether it may continue after it has started containers. */
import { isDeepStrictEqual } from 'node:util';
import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import { type Clock, sleep } from '../../../base/interfaces/index.ts';
import { messageOf, withTimeout } from '../../../base/lib/index.ts';
import { isBroken } from '../../../base/model/index.ts';
import type { Condition, Tolerance } from '../../../deployment/index.ts';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';
import type { RegistratorView } from '../../../http/index.ts';
import { faultLabelOf } from '../../../views/index.ts';
import { registrationObstacle } from '../services/obstacles.ts';
import { listAgentServices, servicesOf } from '../services/container-service-lookup.ts';

/** The pause between two assessments, in ms. */
const pollMs = 250;
/** The time limit of one assessment, in ms. It is long, because a slow agent says nothing about the containers. */
const assessmentMsMax = 120_000;

/**
 * The words that deploy/workstation/application/waiting.sh reads. Of several containers, the one with the earliest
 * word decides.
 * - `unknown`: The agent has given no verdict.
 * - `starting` and `starting-again`: Its HEALTHCHECK has no result, in its first run or after a restart.
 * - `recovering`: It takes calls, but still has a fault.
 * - `working`: A job is in its first run.
 * - `passing`: It is ready if it stays so for the stable time. This word is never printed.
 */
export const readinessWords = [
  'failed',
  'unknown',
  'starting',
  'starting-again',
  'waiting',
  'recovering',
  'working',
  'passing',
  'ready',
] as const;

export interface Readiness {
  readonly word: (typeof readinessWords)[number];
  readonly reason: string;
  /** The fault that a ready container has. */
  readonly warning?: string;
}

export interface Requirement {
  readonly condition: Condition;
  /** How long the containers must pass without a restart. */
  readonly stableMs: number;
  /** If this is set, a container has failed once it is unhealthy, or has restarted so often. */
  readonly restartsMax?: number | undefined;
  readonly tolerance?: Tolerance | undefined;
}

/** What must stay the same during the stable time, for a container that is `passing`. */
interface PassingRun {
  readonly name: string;
  readonly restarts: number;
  readonly health: string | undefined;
}

interface Assessment extends Readiness {
  readonly passingRuns?: readonly PassingRun[];
}

type AssessedContainer = ContainerExplanation &
  Required<Pick<ContainerExplanation, 'run' | 'verdict'>> & { readonly checkDetails: RegistratorView['checks'] };

/** Returns as soon as the result is final, or after the timeout. A stable time that has begun by then is completed. */
export async function awaitReadiness(
  agent: AgentClient,
  clock: Clock,
  names: readonly string[],
  requirement: Requirement,
  timeoutMs: number,
): Promise<Readiness> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let stable: { readonly runs: Assessment['passingRuns']; readonly sinceMs: number } | undefined;
  for (;;) {
    // Only the time between two assessments counts as stable. A container can crash while a slow agent is asked.
    const askedMs = clock.monotonicMs();
    const { passingRuns: runs, ...readiness } = await readinessOfAll(agent, clock, names, requirement);
    const { word, reason } = readiness;
    const isLate = clock.monotonicMs() >= deadlineMs;
    if (word !== 'passing') {
      if (word === 'ready' || word === 'failed' || isLate) return readiness;
      stable = undefined;
    } else if (stable === undefined || !isDeepStrictEqual(stable.runs, runs)) {
      if (stable !== undefined && isLate) return { word: 'waiting', reason };
      stable = { runs, sinceMs: clock.monotonicMs() };
    } else if (askedMs - stable.sinceMs >= requirement.stableMs) return { ...readiness, word: 'ready' };
    await sleep(clock, pollMs);
  }
}

async function readinessOfAll(
  agent: AgentClient,
  clock: Clock,
  names: readonly string[],
  requirement: Requirement,
): Promise<Assessment> {
  const timeoutError = (): Error => new Error('the agent did not respond in time');
  const assess = (name: string): Promise<Assessment> =>
    withTimeout(clock, assessmentMsMax, timeoutError, undefined, async (signal) => {
      const container = await readContainer(agent, name, signal);
      return (
        readinessByState(container, requirement) ?? (await readinessByChecks(agent, container, requirement, signal))
      );
    }).catch((error: unknown) => {
      const isRemoved = error instanceof UnexpectedResponseError && error.status === 404;
      return { word: isRemoved ? 'failed' : 'unknown', reason: messageOf(error) };
    });
  const all = await Promise.all(names.map(assess));
  const word = readinessWords.find((candidate) => all.some((each) => each.word === candidate))!;
  const reason = all.flatMap((each) => (each.word === word ? each.reason : [])).join('; ');
  const warning = all.flatMap((each) => each.warning ?? []).join('; ');
  const passingRuns = all.flatMap((each) => each.passingRuns ?? []);
  return { word, reason, passingRuns, ...(warning !== '' && { warning }) };
}

/** The agent may not yet have had the events of the deployment's last command, so it is told to ask Docker. */
async function readContainer(agent: AgentClient, name: string, signal: AbortSignal): Promise<AssessedContainer> {
  const options = { query: { fresh: true }, signal };
  const { engines, checks } = await agent.json<RegistratorView>('GET', `/v1/agent/registrator/${name}`, options);
  const [container] = engines.flatMap(({ containers }) => containers);
  if (container?.run === undefined || container.verdict === undefined)
    throw new Error(engines[0]?.error ?? `the agent has no verdict on ${name}`);
  return { ...container, run: container.run, verdict: container.verdict, checkDetails: checks };
}

/** Returns undefined if the result depends on the container's services. */
function readinessByState(container: AssessedContainer, requirement: Requirement): Readiness | undefined {
  const { condition, restartsMax } = requirement;
  const { state, run, verdict } = container;
  const result = (word: Readiness['word']): Readiness => ({ word, reason: describe(container) });
  const isFirstRun = run.restarts === 0;
  if (state === 'exited') {
    const mayComplete = condition === 'completed' || condition === 'running-or-completed';
    return result(mayComplete && run.exitCode === 0 ? 'ready' : 'failed');
  }
  if (restartsMax !== undefined && !verdict.isBatchWorker) {
    const isUnhealthy = state === 'running' && isFirstRun && verdict.health === 'unhealthy';
    if (isUnhealthy || run.restarts >= restartsMax) return result('failed');
  }
  if (condition === 'completed') return result(isFirstRun ? 'working' : 'waiting');
  if (state === 'restarting' && verdict.isBatchWorker && !verdict.hasNeverPassed && condition !== 'registered')
    return result('ready');
  if (state !== 'running' || verdict.health === 'unhealthy') return result('waiting');
  return verdict.health === 'starting' ? result(isFirstRun ? 'starting' : 'starting-again') : undefined;
}

/** The catalog is read too, because other hosts must know the new containers before the old ones are drained. */
async function readinessByChecks(
  agent: AgentClient,
  container: AssessedContainer,
  { condition, stableMs, tolerance }: Requirement,
  signal: AbortSignal,
): Promise<Assessment> {
  const { name, services, verdict, checkDetails } = container;
  if (services.length > 0 || condition === 'registered') {
    const acceptsWarning = tolerance !== undefined && !verdict.hasNeverPassed;
    const registered = servicesOf(container, await listAgentServices(agent, signal));
    const obstacle = await registrationObstacle(agent, { ...registered, checkDetails }, signal, { acceptsWarning });
    if (obstacle !== undefined) return { word: 'waiting', reason: obstacle };
  }
  if (isBroken(verdict)) {
    const reason = `${name} ${faultLabelOf(verdict.fault!)}, ${container.run.restarts} restarts`;
    // Only unchanged containers have a tolerance. The next exit is expected, so a stable time would show nothing.
    if (tolerance !== undefined && verdict.isRecycling) return { word: 'ready', reason, warning: reason };
    if (tolerance !== 'faults') return { word: 'recovering', reason };
  }
  if (stableMs === 0 || verdict.isBatchWorker) return { word: 'ready', reason: describe(container) };
  const passingRuns = [{ name, restarts: container.run.restarts, health: verdict.health }];
  return { word: 'passing', reason: describe(container), passingRuns };
}

function describe({ name, state, run: { exitCode, restarts }, verdict: { health } }: AssessedContainer): string {
  const code = state === 'exited' ? ` with code ${exitCode}` : '';
  return `${name} is ${state}${code}, ${restarts} restarts${health === undefined ? '' : `, ${health}`}`;
}
