/**
 * Mirrors a container's HEALTHCHECK as a check of its services. The health is unknown until the first probe, which runs
 * one interval (or start interval, if set) after the start. If that wait is long, the check's output explains how to
 * keep the service discoverable in the meantime.
 *
 * Docker shows what a probe prints only to users of its socket, but every caller can read the catalog. The output
 * therefore has only the registrator's own words, and the text of a failure is a detail that only the agent stores.
 */
import { formatGoDurationMs } from '../../../../base/codec/index.ts';
import type { ContainerInspect } from '../../../../base/interfaces/index.ts';
import { nsPerMs, redactPublishedText } from '../../../../base/lib/index.ts';
import type { CheckStatus, ResultDetails } from '../../../../base/model/index.ts';
import { isHealthRestoredAfterPause } from '../../container/inferred-state.ts';
import type { EffectiveVariables } from '../../labels/parse.ts';
import { healthStartingStatuses } from '../../options/options.ts';
import type { Settings } from '../option-validation.ts';
import { flagSetting, labelSetting, type Decision } from '../decisions.ts';

/**
 * The engine's default HEALTHCHECK interval, in ms. If the first result takes longer, the check's output explains the
 * wait.
 */
const intervalMsDefault = 30_000;

/** The shortest delay before the output of a failing HEALTHCHECK is read again, in ms. It limits the engine's load. */
const outputPollMsMin = 5_000;
/** The same limit for a container whose status can change without an event, in ms, if its interval is that short. */
const statusPollMsMin = 1_000;

/** Matches the reports of Docker and Podman about a probe that took too long. */
const timeoutPattern = /exceeded timeout/;
const healthUndecidedNote = 'the HEALTHCHECK has no result yet';
const healthStartingNote = 'the container is starting, and its HEALTHCHECK has not passed yet';

export interface MirroredHealth {
  /** Undefined leaves the status unchanged, for example because a paused container has no meaningful health. */
  readonly status: CheckStatus | undefined;
  readonly output: string;
  readonly details?: ResultDetails;
  readonly decision: Omit<Decision, 'what' | 'value'>;
  readonly notes: readonly string[];
}

/**
 * Returns when the next probe of a container that the engine does not report as healthy will have ended, in ms from
 * now. The engine sends no event for a probe that leaves its status unchanged. Returns undefined for any other container.
 */
export function nextHealthOutputMs(inspect: ContainerInspect, wallMs: number): number | undefined {
  const { State: state, Config: config } = inspect;
  const { Status: status, Log: log } = state?.Health ?? {};
  if (state?.Running !== true || state.Paused === true) return undefined;
  const wasPaused = isHealthRestoredAfterPause(inspect);
  if (!wasPaused && status !== 'unhealthy' && status !== 'starting') return undefined;
  const { Interval: interval = 0, StartInterval: startInterval = 0 } = config?.Healthcheck ?? {};
  const intervalMs = ((status === 'starting' && startInterval) || interval) / nsPerMs || intervalMsDefault;
  const lastMs = Date.parse(log?.at(-1)?.End ?? state.StartedAt ?? '') || wallMs;
  const delayMsMin = wasPaused && intervalMs < outputPollMsMin ? statusPollMsMin : outputPollMsMin;
  // The engine's clock may be ahead of the agent's.
  return Math.max(delayMsMin, Math.min(intervalMs, lastMs + intervalMs - wallMs));
}

export function mirrorHealth(
  { State: state, Config: config }: ContainerInspect,
  applied: EffectiveVariables,
  settings: Settings,
): MirroredHealth {
  const off = labelSetting('SERVICE_CHECK_HEALTH', 'false', 'stops mirroring the HEALTHCHECK');
  const decision = { because: "the container's HEALTHCHECK", set: [off] };
  if (state?.Paused === true || state?.Running !== true) return { status: undefined, output: '', decision, notes: [] };
  const healthStatus = state.Health?.Status;
  if (healthStatus === 'healthy') return { status: 'passing', output: 'healthy', decision, notes: [] };
  const probe = state.Health?.Log?.at(-1);
  const printed = probe?.Output?.trim() ?? '';
  const text = printed === '' ? {} : { privateOutput: redactPublishedText(printed) };
  if (healthStatus === 'unhealthy')
    return {
      status: 'critical',
      output: describeFailure(probe?.ExitCode, printed),
      details: text,
      decision,
      notes: [],
    };

  const startingVariable = applied.nonEmpty('check_health_starting');
  const given = healthStartingStatuses.find((status) => status === startingVariable?.value.toLowerCase());
  const status = given ?? settings.healthStarting;
  const notes =
    startingVariable === undefined || given !== undefined
      ? []
      : [`${startingVariable.source}: "${startingVariable.value}" is not passing, warning or critical`];
  const { Interval: interval = 0, StartInterval: startInterval = 0 } = config?.Healthcheck ?? {};
  const firstMs = (startInterval || interval) / nsPerMs;
  const startingSetting = labelSetting(
    'SERVICE_CHECK_HEALTH_STARTING',
    'passing',
    'treats the container as healthy until the first result',
  );
  const output =
    firstMs <= intervalMsDefault || status === 'passing'
      ? healthUndecidedNote
      : `${healthUndecidedNote}: its first run is ${formatGoDurationMs(firstMs)} after the container starts. ` +
        `${startingSetting.name}=passing ${startingSetting.effect}`;
  return {
    status,
    output: probe === undefined ? output : healthStartingNote,
    details: { isStarting: true, hasResult: probe !== undefined, ...(status !== 'passing' && text) },
    decision: {
      because: output,
      set: [startingSetting, flagSetting('healthStarting', 'passing', 'does the same for all containers'), off],
    },
    notes,
  };
}

/** Docker reports -1 for a probe that it has ended or could not start. ECS reports no code. */
function describeFailure(exitCode = 0, printed = ''): string {
  if (exitCode === 0) return 'unhealthy';
  if (exitCode > 0) return `unhealthy: exit status ${exitCode}`;
  return `unhealthy: the probe ${timeoutPattern.test(printed) ? 'timed out' : 'could not run'}`;
}
