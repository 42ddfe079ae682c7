import { acquireLock, lockDelayMsDefault, lockDelayMsMax, lockDelayMsMin, lockKey } from '../../../api-client/index.ts';
import { SystemClock } from '../../../platform/system-clock.ts';
import { startChild } from '../../child/child-process.ts';
import { killGraceMs, runLockedChild } from '../../child/locked-child.ts';
import { attempt, CliError, command } from '../../command.ts';
import { serverFlags } from '../../shared-flags.ts';

/** The signals that cause an orderly shutdown. If any other signal ends this process, the watchdog kills the child. */
const shutdownSignals = [
  'SIGHUP',
  'SIGINT',
  'SIGQUIT',
  'SIGABRT',
  'SIGUSR2',
  'SIGPIPE',
  'SIGALRM',
  'SIGTERM',
  'SIGXCPU',
  'SIGVTALRM',
] as const;
/** The exit code if the child failed and -child-exit-code is set. */
const childFailedExitCode = 2;

export const lock = command({
  name: 'lock',
  operands: 'PREFIX CHILD...',
  summary: 'Run a command while holding a lock',
  description: [
    'Acquires the lock at PREFIX/.lock, runs CHILD, and releases the lock when CHILD and the processes that it started have exited. If the lock is lost, the agent stops responding or the command is interrupted, these processes receive SIGTERM, and SIGKILL 5 seconds later. A lost lock results in exit code 1. With -n greater than 1, the lock is a semaphore. CHILD runs with CONSUL_LOCK_HELD=true.',
  ],
  flags: {
    ...serverFlags,
    n: {
      kind: 'int',
      value: 'NUMBER',
      help: 'Maximum number of concurrent lock holders. All holders must use the same value. Default: 1.',
    },
    name: {
      kind: 'string',
      value: 'TEXT',
      help: 'Name of the session. Default: derived from the command and the prefix.',
    },
    timeout: {
      kind: 'duration',
      value: 'DURATION',
      help: 'Maximum time to wait for a lock that is in use. Default: unlimited.',
    },
    try: { kind: 'duration', value: 'DURATION', help: 'Deprecated alias for -timeout.' },
    'lock-delay': {
      kind: 'duration',
      value: 'DURATION',
      help: 'Time between the end of the session and the next holder, from 15s to 60s. The child survives an outage of the servers that is 6 seconds shorter. Default: 40s.',
    },
    'monitor-retry': {
      kind: 'int',
      value: 'NUMBER',
      help: 'Number of retries, one second apart, if the servers return an error while the lock is monitored. Timeouts and a missing leader do not count. Default: 3.',
    },
    'child-exit-code': { kind: 'bool', help: 'Exit with code 2 if the child process fails.' },
    'pass-stdin': { kind: 'bool', help: 'Pass standard input to the child process.' },
    shell: { kind: 'bool', help: 'Run the command in a shell. Default: true.' },
    verbose: { kind: 'bool', help: 'Print progress messages.' },
  },
  async run({ io, values, args, out, warn, client }) {
    const [prefix, ...words] = args;
    if (prefix === undefined || words.length === 0) {
      throw new CliError('Key prefix and child command must be specified');
    }
    const {
      n: limit = 1,
      'monitor-retry': monitorRetries = 3,
      'lock-delay': lockDelayMs = lockDelayMsDefault,
    } = values;
    if (limit <= 0) throw new CliError('Lock holder limit must be positive');
    if (monitorRetries < 0) throw new CliError("Number for 'monitor-retry' must be >= 0");
    if (lockDelayMs < lockDelayMsMin || lockDelayMs > lockDelayMsMax) {
      throw new CliError(`-lock-delay must be between ${lockDelayMsMin / 1000}s and ${lockDelayMsMax / 1000}s`);
    }
    const timeoutMs = values.timeout ?? values.try ?? 0;
    if (timeoutMs < 0) throw new CliError('Timeout must be positive');
    const logVerbose = (line: string): void => {
      if (values.verbose) out(line);
    };
    const agent = client();
    const clock = new SystemClock();
    const stop = new AbortController();
    const removeHandler = io.onSignal(() => stop.abort(), shutdownSignals);
    try {
      logVerbose(
        `Setting up ${limit === 1 ? 'lock at path: ' : `semaphore (limit ${limit}) at prefix: `}${limit === 1 ? lockKey(prefix) : prefix}`,
      );
      logVerbose(`Attempting ${limit === 1 ? 'lock' : 'semaphore'} acquisition`);
      const held = await attempt(
        'Lock acquisition failed',
        acquireLock(
          agent,
          clock,
          {
            prefix,
            limit,
            sessionName: values.name || `Consul lock for '${words.join(' ')}' at '${prefix}'`,
            lockDelayMs,
            monitorRetries,
            timeoutMs,
            shutdownMs: killGraceMs,
          },
          stop.signal,
        ),
      );
      if (held === undefined) throw new CliError('Shutdown triggered or timeout during lock acquisition');
      logVerbose('Starting handler');
      const { failure, lostReason } = await runLockedChild({
        start: (tree) =>
          startChild(io, words, {
            shell: values.shell ?? true,
            inheritStdin: values['pass-stdin'] ?? false,
            env: { CONSUL_LOCK_HELD: 'true' },
            tree,
          }),
        held,
        signal: stop.signal,
        clock,
        warn,
        logVerbose,
      });
      if (lostReason !== undefined) warn(`Lock lost: ${lostReason}`);
      if (failure !== undefined) warn(`Error running handler: ${failure}`);
      logVerbose('Child terminated, releasing lock');
      await attempt('Lock release failed', held.release());
      logVerbose(
        (await attempt('Lock cleanup failed', held.cleanup())) ? 'Cleanup succeeded' : 'Cleanup aborted, lock in use',
      );
      if (lostReason !== undefined) return 1;
      return failure !== undefined && values['child-exit-code'] ? childFailedExitCode : 0;
    } finally {
      removeHandler();
    }
  },
});
