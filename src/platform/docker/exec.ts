/**
 * Runs a command in a container (create, start, read, inspect) and kills it on timeout. The Engine API cannot stop an
 * exec, and closing the connection leaves the process running. Each command is therefore started with the marker
 * variable `PORTOLAN_EXEC=<id>`, which its children inherit. It is killed by one of three methods:
 *
 * - `host`: The agent sends SIGKILL to the command, its descendants and all processes with its marker. This requires
 *   the container's processes to be visible in /proc (the agent runs on the host or with `--pid=host`).
 * - `shell`: A second exec runs a shell script that kills every process with the marker.
 * - `tty`: In a container without a shell, commands run on a terminal, where Ctrl-\ sends SIGQUIT to the foreground
 *   process group. Closing the connection has no effect, because the engine keeps the terminal open.
 *
 * The agent detects the shell once per container with a file lookup, which emits no Docker event. A normal run
 * therefore costs exactly one exec. A failed kill is counted and logged, and it is retried before the container's next
 * run.
 */
import { readdirSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import {
  type Clock,
  type ContainerInspect,
  EngineError,
  type ExecOptions,
  type ExecResult,
  type Logger,
  type Metrics,
  type Random,
  sleep,
} from '../../base/interfaces/index.ts';
import { BoundedMap, TailBuffer } from '../../base/lib/index.ts';
import { shellFreeCommandOf } from './shell-free-command.ts';

/** The environment variable that marks a command and its children. */
export const markerVariable = 'PORTOLAN_EXEC';
/** The timeout and the polling interval for the engine to confirm that a killed command has exited, in ms. */
export const exitWaitMs = 3000;
const pollIntervalMs = 50;
/**
 * The maximum wait for a command to start, in ms. A command cannot be killed until it has started, which is slow on a
 * busy engine.
 */
const startWaitMs = 10_000;
/** The timeout of the kill script, in ms. */
const killExecTimeoutMs = 5000;
/**
 * The maximum number of scans for processes to kill. A process can fork during a scan, so the scan repeats until it
 * finds no new process.
 */
const killRoundsMax = 5;
/**
 * The number of containers for which two things are cached: whether they have a shell, and which commands could not be
 * killed. The oldest entries are evicted first.
 */
const cachedContainersMax = 4096;
/**
 * Commands that survive a kill are remembered for another attempt, up to this many per container. Any further ones are
 * only logged, because so many failed kills indicate a broken container.
 */
const orphansMax = 16;
/**
 * The keys that kill a command on a terminal. Ctrl-\ sends SIGQUIT to the foreground process group, and Ctrl-C then
 * sends SIGINT for programs that survive SIGQUIT.
 */
const quitKeys = Buffer.from([0x1c, 0x03]);
const killedFromHost = 'host: SIGKILL from the host';
const killedByShell = 'shell: SIGKILL from a shell in the container';

/** A request to the engine. */
export interface EngineRequest {
  readonly method: 'GET' | 'POST' | 'HEAD' | 'DELETE';
  /** The path without the API version. A trailing `?` makes docker-modem append `query`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, unknown>>;
  readonly body?: Readonly<Record<string, unknown>>;
  /** The status codes that indicate success. */
  readonly success: readonly number[];
  /**
   * The response timeout, in ms. It is Infinity for event streams, because the engine may not respond until the first
   * event occurs.
   */
  readonly timeoutMs?: number;
}

/** The engine requests that an exec needs. */
export interface EngineTransport {
  request(request: EngineRequest, signal?: AbortSignal): Promise<unknown>;
  /** Streams the response body until `signal` aborts. With `upgrade`, it returns the raw bidirectional connection. */
  stream(request: EngineRequest, signal: AbortSignal, upgrade?: boolean): Promise<IncomingMessage | Duplex>;
}

interface ExecInspect {
  readonly Running?: boolean;
  readonly ExitCode?: number | null;
  readonly Pid?: number;
  readonly ContainerID?: string;
}

/** A command that was started in a container, with the data that is needed to kill it. */
interface StartedExec {
  readonly containerId: string;
  readonly execId: string;
  readonly mark: string;
  readonly user: string | undefined;
  /** The connection to the command's terminal, if it runs on one. */
  readonly terminal: Duplex | undefined;
}

/** What a container offers for running and killing a command. */
interface ContainerTraits {
  readonly hasShell: boolean;
  /** Whether its commands can be killed only through a terminal. */
  readonly needsTerminal: boolean;
}

const withShell: ContainerTraits = { hasShell: true, needsTerminal: false };

type Ended = NonNullable<ExecResult['ended']>;

export class DockerExec {
  readonly #transport: EngineTransport;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #procPath: string;
  readonly #traits = new BoundedMap<Promise<ContainerTraits>>({ entriesMax: cachedContainersMax });
  /** For each container, the commands that could not be killed. */
  readonly #orphans = new BoundedMap<{ readonly mark: string; readonly user: string | undefined }[]>({
    entriesMax: cachedContainersMax,
  });

  constructor(options: {
    readonly transport: EngineTransport;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
    readonly metrics: Metrics;
    readonly procPath?: string;
  }) {
    this.#transport = options.transport;
    this.#clock = options.clock;
    this.#random = options.random;
    this.#logger = options.logger;
    this.#metrics = options.metrics;
    this.#procPath = options.procPath ?? '/proc';
  }

  /**
   * Implements {@link DockerEngine.exec}. If `signal` aborts, the command is killed in the same way as on a timeout,
   * and the promise rejects.
   */
  async run(containerId: string, options: ExecOptions, signal?: AbortSignal): Promise<ExecResult> {
    signal?.throwIfAborted();
    const { hasShell, needsTerminal: onTerminal } = await this.#traitsOf(containerId);
    const shellFree = hasShell ? undefined : shellFreeCommandOf(options.argv);
    await this.#killOrphans(containerId);
    const mark = this.#random.uuid();
    const execId = await this.#create(
      containerId,
      { ...options, argv: shellFree?.argv ?? options.argv },
      mark,
      onTerminal,
    );
    try {
      const result = await this.#runCreated({ containerId, execId, mark, onTerminal }, options, signal);
      const hasFailed = result.exitCode !== null && result.exitCode !== 0;
      return shellFree !== undefined && hasFailed ? { ...result, exitCode: shellFree.failureCode } : result;
    } catch (error) {
      if (!(error instanceof EngineError && error.statusCode === 404)) throw error;
      // A 404 here usually means that the daemon restarted and lost its execs. The error is rethrown without a status
      // code, so that callers treat it as an engine outage. If the container was removed instead, the next run reports
      // the removal.
      throw new EngineError(error.message, undefined, { cause: error });
    }
  }

  /** Starts a shell that reads commands from the returned connection. */
  async openShell(containerId: string, mark: string): Promise<Duplex> {
    if (!(await this.#traitsOf(containerId)).hasShell) throw new Error('the container has no /bin/sh');
    await this.#killOrphans(containerId);
    const execId = await this.#create(containerId, { argv: ['/bin/sh', '-s'] }, mark, false, true);
    return this.#start(containerId, execId, false, new AbortController().signal, true);
  }

  /**
   * Kills the processes that have a marker, and returns the method or the reason for its failure.
   * @param leader A process to kill with its children even if it has cleared its environment, by its ID in the container.
   */
  async killMarked(fullId: string, mark: string, leader?: number): Promise<string> {
    const visible = this.#processesOf(fullId);
    const isLeader = (pid: number): boolean =>
      Number(/^NSpid:.*\t(\d+)$/m.exec(this.#readProc(pid, 'status'))?.[1]) === leader;
    if (visible.length > 0 && this.#killOnHost(visible.find(isLeader) ?? 0, fullId, mark) === undefined)
      return killedFromHost;
    const failed = await this.#killByShell(fullId, mark, undefined, leader);
    return failed === undefined ? killedByShell : `shell: ${failed}`;
  }

  /** Kills the processes that have a marker before the container's next exec. */
  killLater(containerId: string, mark: string, user?: string): void {
    const list = this.#orphans.get(containerId) ?? [];
    if (list.length < orphansMax) list.push({ mark, user });
    this.#orphans.set(containerId, list);
  }

  async #runCreated(
    {
      containerId,
      execId,
      mark,
      onTerminal,
    }: Omit<StartedExec, 'user' | 'terminal'> & { readonly onTerminal: boolean },
    options: ExecOptions,
    signal: AbortSignal | undefined,
  ): Promise<ExecResult> {
    const abort = new AbortController();
    const output = new TailBuffer(options.outputBytesMax);
    const stream = await this.#start(containerId, execId, onTerminal, abort.signal);
    const started: StartedExec = {
      containerId,
      execId,
      mark,
      user: options.user,
      terminal: onTerminal ? stream : undefined,
    };
    const reading = onTerminal ? readRaw(stream, output) : readFrames(stream, output);
    try {
      const reason = await this.#raceEnd(reading, options.timeoutMs, signal);
      if (reason !== 'ended') return await this.#terminate(started, output, reason, signal);
      const { ExitCode, Running } = await this.#inspect(started);
      // If the output stream ended but the command is still running, the connection was lost, so the command is killed.
      if (Running === true) return await this.#terminate(started, output, 'broken', signal);
      return { exitCode: ExitCode ?? null, ...outputOf(output, onTerminal), timedOut: false };
    } finally {
      abort.abort();
      stream.destroy();
    }
  }

  #raceEnd(
    reading: Promise<void>,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<'ended' | 'timeout' | 'abort'> {
    return new Promise((resolve) => {
      const settle = (reason: 'ended' | 'timeout' | 'abort'): void => {
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        resolve(reason);
      };
      const onAbort = (): void => settle('abort');
      const timer = this.#clock.after(timeoutMs, () => settle('timeout'));
      if (signal?.aborted) onAbort();
      signal?.addEventListener('abort', onAbort, { once: true });
      // A connection reset counts as the end of the output. The following inspect shows whether the command has exited.
      reading.then(
        () => settle('ended'),
        () => settle('ended'),
      );
    });
  }

  /**
   * Kills the command's remaining processes and returns its result. If the command itself had already exited and only a
   * child process kept the output open, the result has the command's exit code instead of a timeout.
   */
  async #terminate(
    started: StartedExec,
    output: TailBuffer,
    reason: 'timeout' | 'abort' | 'broken',
    signal: AbortSignal | undefined,
  ): Promise<ExecResult> {
    const before = await this.#waitForStart(started);
    // The output is captured first, because a terminal echoes the keys that kill the command.
    const written = outputOf(output, started.terminal !== undefined);
    const ended = await this.#kill(started, before);
    if (!ended.gone) this.recordOrphan(started, ended.by);
    if (reason === 'abort') throw signal?.reason as Error;
    if (reason === 'broken')
      throw new EngineError('the connection to the command was lost, so the command was killed', undefined);
    const exited = before.Running === false && typeof before.ExitCode === 'number';
    return {
      exitCode: exited ? (before.ExitCode ?? null) : null,
      ...written,
      timedOut: !exited,
      ended,
    };
  }

  /**
   * Waits until the command has started and returns its state. The engine acknowledges the start before the process
   * exists, and a kill at that point would miss it.
   */
  async #waitForStart(started: StartedExec): Promise<ExecInspect> {
    for (let waitedMs = 0; ; waitedMs += pollIntervalMs) {
      const inspected = await this.#inspect(started);
      const begun = typeof inspected.ExitCode === 'number' || (inspected.Running === true && (inspected.Pid ?? 0) > 0);
      if (begun || waitedMs >= startWaitMs) return inspected;
      await sleep(this.#clock, pollIntervalMs);
    }
  }

  /** Kills the command and its children, and verifies that they have exited. */
  async #kill(started: StartedExec, inspected: ExecInspect): Promise<Ended> {
    const pid = inspected.Pid ?? 0;
    const fullId = inspected.ContainerID ?? '';
    if (this.#processesOf(fullId).length > 0) {
      const failed = this.#killOnHost(inspected.Running === true ? pid : 0, fullId, started.mark);
      if (failed === undefined) return this.#waitForExit(started, killedFromHost);
      this.#logger.debug('cannot kill the command from the host; trying inside the container', { error: failed });
    }
    if (started.terminal !== undefined) {
      started.terminal.write(quitKeys);
      return this.#waitForExit(started, 'tty: Ctrl-\\ on the terminal');
    }
    const failed = await this.#killByShell(started.containerId, started.mark, started.user);
    if (failed !== undefined) return { gone: false, by: `shell: ${failed}` };
    return this.#waitForExit(started, killedByShell);
  }

  async #waitForExit(started: StartedExec, by: string): Promise<Ended> {
    for (let waitedMs = 0; waitedMs <= exitWaitMs; waitedMs += pollIntervalMs) {
      const inspected = await this.#inspect(started).catch((error: unknown) => {
        // A 404 means that the container was removed, so the command is no longer running.
        if (error instanceof EngineError && error.statusCode === 404) return { Running: false };
        throw error;
      });
      if (inspected.Running === false) return { gone: true, by };
      await sleep(this.#clock, pollIntervalMs);
    }
    return {
      gone: false,
      by: `${by}, but the command is still running after ${exitWaitMs / 1000} s (is the container paused?)`,
    };
  }

  /** Runs the kill script. Returns undefined on success, and otherwise the reason for the failure. */
  async #killByShell(
    containerId: string,
    mark: string,
    user: string | undefined,
    leader?: number,
  ): Promise<string | undefined> {
    const killGroup = leader === undefined ? '' : `kill -9 ${leader} -${leader} 2>/dev/null`;
    try {
      // The kill script runs as the same user as the command, because it must read the environment of the command's
      // processes. Any other user, even root, would need CAP_SYS_PTRACE for that.
      const argv = ['/bin/sh', '-c', killGroup + killScript, 'sh', `${markerVariable}=${mark}`];
      const execId = await this.#create(
        containerId,
        { argv, ...(user === undefined ? {} : { user }) },
        undefined,
        false,
      );
      const abort = new AbortController();
      const output = new TailBuffer(200);
      const stream = await this.#start(containerId, execId, false, abort.signal);
      const reason = await this.#raceEnd(readFrames(stream, output), killExecTimeoutMs, undefined);
      abort.abort();
      stream.destroy();
      if (reason !== 'ended') return `the kill script did not finish within ${killExecTimeoutMs / 1000} s`;
      const { ExitCode } = await this.#inspect({ containerId, execId });
      if (ExitCode === 0) return undefined;
      return `the kill script exited with code ${ExitCode}: ${Buffer.from(output.bytes()).toString('utf8').trim()}`;
    } catch (error) {
      // A 404 counts as success, because it means that the container and all its processes were removed.
      if (error instanceof EngineError && error.statusCode === 404) return undefined;
      return (error as Error).message;
    }
  }

  /** Reports a command that has survived a kill, and schedules another attempt. */
  recordOrphan(started: Pick<StartedExec, 'containerId' | 'mark'> & Partial<StartedExec>, by: string): void {
    this.#metrics.count(['docker', 'exec', 'orphan']);
    this.#logger.warn('failed to kill a command that timed out in a container', {
      container: started.containerId,
      exec: started.execId ?? 'resident shell',
      tried: by,
    });
    this.killLater(started.containerId, started.mark, started.user);
  }

  async #killOrphans(containerId: string): Promise<void> {
    const list = this.#orphans.get(containerId);
    if (list === undefined || (await this.#traitsOf(containerId)).needsTerminal) return;
    this.#orphans.delete(containerId);
    for (const { mark, user } of list) {
      const failed = await this.#killByShell(containerId, mark, user);
      if (failed === undefined) continue;
      this.#orphans.set(containerId, list);
      return;
    }
    this.#logger.info('killed the remaining processes of earlier checks in a container', { container: containerId });
  }

  /**
   * A command can be killed only through a terminal if the container has no shell and its processes are not visible
   * to the agent. If the lookup is denied, for example by a filtering proxy, a shell is assumed.
   */
  #traitsOf(containerId: string): Promise<ContainerTraits> {
    let known = this.#traits.get(containerId);
    if (known === undefined) {
      known = this.#detectTraits(containerId).catch(() => {
        this.#traits.delete(containerId);
        return withShell;
      });
      this.#traits.set(containerId, known);
    }
    return known;
  }

  async #detectTraits(containerId: string): Promise<ContainerTraits> {
    const path = `/containers/${encodeURIComponent(containerId)}`;
    try {
      await this.#transport.request({
        method: 'HEAD',
        path: `${path}/archive?`,
        query: { path: '/bin/sh' },
        success: [200],
      });
      return withShell;
    } catch (error) {
      if (!(error instanceof EngineError) || error.statusCode !== 404) throw error;
    }
    // The 404 above can mean that the container is missing rather than its shell. In that case this request throws.
    const inspected = (await this.#transport.request({
      method: 'GET',
      path: `${path}/json`,
      success: [200],
    })) as ContainerInspect;
    return { hasShell: false, needsTerminal: !this.#isInContainer(inspected.State?.Pid ?? 0, inspected.Id) };
  }

  async #create(
    containerId: string,
    options: Pick<ExecOptions, 'argv' | 'env' | 'user'>,
    mark: string | undefined,
    onTerminal: boolean,
    hasInput: boolean = onTerminal,
  ): Promise<string> {
    const body = {
      AttachStdin: hasInput,
      AttachStdout: true,
      AttachStderr: true,
      Tty: onTerminal,
      Cmd: options.argv,
      Env: [...(options.env ?? []), ...(mark === undefined ? [] : [`${markerVariable}=${mark}`])],
      ...(options.user === undefined ? {} : { User: options.user }),
    };
    const path = `/containers/${encodeURIComponent(containerId)}/exec`;
    try {
      return ((await this.#transport.request({ method: 'POST', path, body, success: [201] })) as { Id: string }).Id;
    } catch (error) {
      throw wrapEngineError(error, {
        404: `create exec failed for unknown container ${containerId}`,
        409: `create exec failed since container ${containerId} is paused or stopped`,
        other: (status, body) => `create exec failed for container ${containerId}${status}${body}`,
      });
    }
  }

  async #start(
    containerId: string,
    execId: string,
    onTerminal: boolean,
    signal: AbortSignal,
    hasInput: boolean = onTerminal,
  ): Promise<Duplex> {
    const body = { Detach: false, Tty: onTerminal };
    const path = `/exec/${execId}/start`;
    try {
      return (await this.#transport.stream({ method: 'POST', path, body, success: [200] }, signal, hasInput)) as Duplex;
    } catch (error) {
      throw wrapEngineError(error, {
        404: `start exec failed for container ${containerId}: invalid exec id ${execId}`,
        409: `start exec failed since container ${containerId} is paused or stopped`,
        other: (status, body) =>
          `start exec failed for container ${containerId}${status}${status === ': ' ? body : `body: ${body} err: <nil>`}`,
      });
    }
  }

  async #inspect({ containerId, execId }: Pick<StartedExec, 'containerId' | 'execId'>): Promise<ExecInspect> {
    try {
      return (await this.#transport.request({
        method: 'GET',
        path: `/exec/${execId}/json`,
        success: [200],
      })) as ExecInspect;
    } catch (error) {
      throw wrapEngineError(error, {
        404: `inspect exec failed for container ${containerId}: invalid exec id ${execId}`,
        other: (status, body) => `inspect exec failed for container ${containerId}${status}${body}`,
      });
    }
  }

  /** Returns the container's visible processes, which have the container ID in their cgroup. */
  #processesOf(containerId: string): number[] {
    if (containerId === '') return [];
    try {
      return readdirSync(this.#procPath)
        .map(Number)
        .filter((pid) => pid > 1 && this.#isInContainer(pid, containerId));
    } catch {
      return [];
    }
  }

  #isInContainer(pid: number, containerId: string): boolean {
    return this.#readProc(pid, 'cgroup').includes(containerId);
  }

  /**
   * Kills the command, its descendants and all other processes in the container that have the command's marker
   * variable. Returns the reason if that fails.
   */
  #killOnHost(rootPid: number, containerId: string, mark: string): string | undefined {
    const killed = new Set<number>();
    for (let round = 0; round < killRoundsMax; round++) {
      const before = killed.size;
      for (const pid of this.#processesOf(containerId)) {
        if (killed.has(pid)) continue;
        const parent = Number(/^\d+ \(.*\) \S (\d+)/s.exec(this.#readProc(pid, 'stat'))?.[1] ?? 0);
        const ours =
          pid === rootPid || killed.has(parent) || this.#readProc(pid, 'environ').includes(`${markerVariable}=${mark}`);
        if (!ours) continue;
        try {
          process.kill(pid, 'SIGKILL');
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ESRCH') return (error as Error).message;
        }
        killed.add(pid);
      }
      if (killed.size === before) return undefined;
    }
    return 'the command forks faster than it can be killed';
  }

  /** Returns "" if the process has exited or is inaccessible. */
  #readProc(pid: number, file: string): string {
    try {
      return readFileSync(`${this.#procPath}/${pid}/${file}`, 'latin1');
    } catch {
      return '';
    }
  }
}

/**
 * A script that repeatedly kills all processes whose environment contains $1, until none is left. It uses only shell
 * builtins. The optional $2 is a process to spare.
 */
export const killScript = `
seen=" $2 "
round=0
while [ $round -lt ${killRoundsMax} ]; do
  found=
  for dir in /proc/[0-9]*; do
    pid=\${dir#/proc/}
    case "$seen" in *" $pid "*) continue ;; esac
    while IFS= read -r line || [ -n "$line" ]; do
      case "$line" in
        *"$1"*)
          found=1
          seen="$seen$pid "
          kill -9 "$pid"
          break
          ;;
      esac
    done 2>/dev/null <"$dir/environ"
  done
  [ -z "$found" ] && exit 0
  round=$((round + 1))
done
exit 1
`;

/**
 * Converts an engine error to the error that Consul reports for the same failed step. `texts` supplies the message for
 * each status code.
 */
function wrapEngineError(
  error: unknown,
  texts: {
    readonly 404: string;
    readonly 409?: string;
    /**
     * Builds the message for all other errors. `status` is the text ` with status N: `, or just `: ` if there was no
     * response.
     */
    other(status: string, body: string): string;
  },
): unknown {
  if (!(error instanceof EngineError)) return error;
  const { statusCode, message } = error;
  const known = statusCode === 404 ? texts[404] : statusCode === 409 ? texts[409] : undefined;
  const status = statusCode === undefined ? ': ' : ` with status ${statusCode}: `;
  return new EngineError(known ?? texts.other(status, message), statusCode, { cause: error });
}

/**
 * Reads the output of a command that has no terminal. Each frame is an 8-byte header (stream, 0, 0, 0, length) and a
 * payload.
 */
export async function readFrames(stream: AsyncIterable<unknown>, output: { push(chunk: Buffer): void }): Promise<void> {
  const header = Buffer.alloc(8);
  let headerBytes = 0;
  let payloadLeft = 0;
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    for (let at = 0; at < chunk.length;) {
      if (payloadLeft > 0) {
        const payload = chunk.subarray(at, at + payloadLeft);
        output.push(payload);
        payloadLeft -= payload.length;
        at += payload.length;
        continue;
      }
      const copied = chunk.copy(header, headerBytes, at);
      headerBytes += copied;
      at += copied;
      if (headerBytes < header.length) continue;
      headerBytes = 0;
      payloadLeft = header.readUInt32BE(4);
    }
  }
}

async function readRaw(stream: AsyncIterable<unknown>, output: TailBuffer): Promise<void> {
  for await (const chunk of stream as AsyncIterable<Buffer>) output.push(chunk);
}

function outputOf(output: TailBuffer, onTerminal: boolean): Pick<ExecResult, 'output' | 'outputBytesTotal'> {
  const bytes = output.bytes();
  // A terminal turns each line feed into CRLF, so that conversion is reversed here.
  const plain = onTerminal
    ? Buffer.from(Buffer.from(bytes).toString('latin1').replaceAll('\r\n', '\n'), 'latin1')
    : bytes;
  // The total must shrink too, because a total above the length of the output means that the output was truncated.
  return { output: plain, outputBytesTotal: output.bytesTotal - (bytes.length - plain.length) };
}
