import { createHttpBackend } from '../../api-client/index.ts';
import { sleep } from '../../interfaces/index.ts';
import { createLogger } from '../../platform/log/logger.ts';
import { SystemClock } from '../../platform/system-clock.ts';
import {
  byCause,
  causeOf,
  compare as compareServices,
  type Comparison,
  createSurveyor,
  type Difference,
} from '../../registrator/index.ts';
import { CliError, command, expectNoArgs } from '../command.ts';
import { clientFlags, formatFlag, wantsJson } from '../flags.ts';
import { writeJson } from '../json-output.ts';
import { causeText, othersText, verdictOf } from '../shared/compare-output.ts';
import { mappingFlags, registratorWorld } from '../shared/registrator-flags.ts';

/** The exit codes for no difference that clients can see, for differences, and for an unreachable agent or engine. */
const exitCodes = { same: 0, different: 1, silent: 2 } as const;
/**
 * The delay before differences are confirmed, in ms. One side sees a container start or stop first, which causes
 * transient differences.
 */
const settleMs = 1_000;
/**
 * The maximum number of reported causes that `-watch` stores, so that short-lived containers do not fill the memory
 * over days. The oldest are evicted first.
 */
const toldMax = 10_000;

export const compare = command({
  name: 'compare',
  summary: 'Show what would change if Portolan took the place of registrator here',
  description: [
    'For a host with Consul and gliderlabs/registrator. It reads the containers and what the agent holds, and changes nothing. Each difference comes with its cause, and with the setting that keeps things as they are; a setting that is a flag can be given here, to see that the difference goes.',
    'Exit code 0 when a client could not tell the two apart, 1 when it could, 2 when the agent or the engine does not answer. The order of tags, weights, the marks of Portolan in the metadata and the settings of checks that registrator copies there are not counted.',
  ],
  usageExitCode: exitCodes.silent,
  flags: {
    ...mappingFlags,
    ...clientFlags,
    ...formatFlag,
    watch: {
      kind: 'bool',
      help: 'Go on until interrupted, with a look every -resync seconds, and tell each difference once. With -format=json each is a line.',
    },
  },
  async run({ io, values, args, color, client, out, warn }) {
    const stop = new AbortController();
    const removeHandler = io.onSignal(() => stop.abort(new Error('interrupted')));
    const clock = new SystemClock();
    const { logger } = createLogger({ level: 'error', json: false, stdout: io.stderr, clock });
    let stopWatching = (): void => undefined;
    try {
      expectNoArgs(args);
      const json = wantsJson(values.format);
      const { hostAddress, ...world } = await registratorWorld(values, io.env, logger);
      stopWatching = () => hostAddress.stop();
      await hostAddress.start(() => undefined, { isNeeded: false });
      const agent = createHttpBackend(client());
      const survey = createSurveyor(world, stop.signal);
      const lookOnce = async (): Promise<Comparison> => {
        const registered = await agent.list(stop.signal).catch((error: unknown) => {
          throw new CliError(`No answer from the agent at ${agent.name}: ${(error as Error).message}`, {
            cause: error,
          });
        });
        const wanted = await survey().catch((error: unknown) => {
          const { endpoint } = world.engine;
          throw new CliError(`No answer from the engine at ${endpoint}: ${(error as Error).message}`, { cause: error });
        });
        return compareServices(wanted, registered);
      };
      const look = async (): Promise<Comparison> => {
        const first = await lookOnce();
        if (first.differences.length === 0) return first;
        await sleep(clock, settleMs, stop.signal);
        const second = await lookOnce();
        const seen = new Set(first.differences.map(keyOf));
        return { ...second, differences: second.differences.filter((each) => seen.has(keyOf(each))) };
      };

      const first = await look();
      if (values.watch !== true) {
        if (json) writeJson(io, { agent: agent.name, engine: world.engine.endpoint, ...asData(first) });
        else for (const line of report(first, agent.name, color)) out(line);
        return first.differences.length === 0 ? exitCodes.same : exitCodes.different;
      }

      const told = new Set<string>();
      const tell = ({ differences }: Comparison): void => {
        const news = byCause(differences.filter((each) => !told.has(causeOf(each))));
        for (const each of differences) remember(told, causeOf(each));
        const at = new Date(clock.wallMs()).toISOString();
        for (const cause of news) {
          if (json) out(JSON.stringify({ at, ...cause }));
          else for (const line of ['', at, ...causeText(cause, color)]) out(line);
        }
      };
      if (!json) out(verdictOf(first, agent.name, color));
      tell(first);
      let isLost = false;
      while (!stop.signal.aborted) {
        try {
          await sleep(clock, world.options.resyncMs, stop.signal);
          tell(await look());
          isLost = false;
        } catch (error) {
          if (stop.signal.aborted) break;
          if (!(error instanceof CliError)) throw error;
          if (!isLost) warn(`${error.message}; trying again`);
          isLost = true;
        }
      }
      return told.size === 0 ? exitCodes.same : exitCodes.different;
    } catch (error) {
      if (stop.signal.aborted) return exitCodes.silent;
      if (!(error instanceof CliError)) throw error;
      throw new CliError(error.message, { exitCode: exitCodes.silent, cause: error });
    } finally {
      stopWatching();
      removeHandler();
    }
  },
});

const keyOf = (difference: Difference): string => `${difference.service} ${causeOf(difference)}`;

function remember(told: Set<string>, cause: string): void {
  // Reinsertion marks the cause as the newest, so that a persisting difference is not evicted and reported again.
  told.delete(cause);
  told.add(cause);
  const [oldest] = told;
  if (told.size > toldMax && oldest !== undefined) told.delete(oldest);
}

function report(comparison: Comparison, agent: string, color: boolean): readonly string[] {
  const others = othersText(comparison);
  return [
    verdictOf(comparison, agent, color),
    ...byCause(comparison.differences).flatMap((cause) => ['', ...causeText(cause, color)]),
    ...(others.length === 0 ? [] : ['', ...others]),
  ];
}

function asData({ wanted, same, differences, others }: Comparison): Readonly<Record<string, unknown>> {
  return {
    wanted,
    same,
    differences: byCause(differences),
    others: others.map(({ id, name, address, port }) => ({ id, name, address, port })),
  };
}
