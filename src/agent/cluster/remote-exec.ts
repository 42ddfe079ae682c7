/**
 * Implements the agent's side of remote execution. An event names a KV prefix that contains a command. Each targeted
 * agent runs the command, and writes an acknowledgement, the output and the exit code under the prefix.
 *
 * All keys belong to the requester's session. When the session ends, the keys are deleted and further writes fail.
 *
 * Remote execution gives shell access to any client that may fire events, so it must be enabled with
 * `disable_remote_exec = false`.
 */
import { parseGoJson } from '../../base/codec/index.ts';
import type { Clock, Logger, ProcessRunner, Timer } from '../../base/interfaces/index.ts';
import { byteStringFromUtf8, nsPerMs, trimTrailing } from '../../base/lib/index.ts';
import type { NamedCaller, UserEvent } from '../../base/model/index.ts';

export const remoteExecEvent = '_rexec';

/**
 * As in Consul, command output is written to the KV store when 4096 bytes are buffered or after 500 ms without new
 * output.
 */
const outputBytes = 4096;
const outputIdleMs = 500;
/** The maximum buffered output, in bytes. Above it, the agent stops reading, which blocks the command's writes. */
const outputBufferBytesMax = 256 * 1024;
/** The limit of a command's output, in bytes. The servers keep all of it in memory until the job ends. */
const outputTotalBytesMax = 128 * 1024 * 1024;
const outputLimitNotice = `The command was killed because its output exceeds ${outputTotalBytesMax / 2 ** 20} MiB.`;
/** The timeout after which a command is killed (one day), in ms. */
const runTimeoutMs = 24 * 3600 * 1000;
/** The limit of concurrent commands. Further requests are rejected and get no acknowledgement. */
const runsMax = 32;
/**
 * The interval of heartbeats while the command prints nothing, in ms, unless the job sets its own interval. A heartbeat
 * is an empty output chunk that shows the job is running.
 */
const waitMsDefault = 2000;
/** The exit code that is reported if the command could not be started. */
const failedExitCode = 255;

/** The job in the KV store. `Script` is in base64, and `Wait` is in nanoseconds. */
interface Job {
  readonly Command?: string;
  readonly Args?: readonly string[];
  readonly Script?: string;
  readonly Wait?: number;
}

export interface RemoteExecOptions {
  readonly caller: NamedCaller;
  readonly datacenter: string;
  readonly nodeName: string;
  /** The agent's own token. */
  readonly token: () => string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly processRunner: ProcessRunner;
  /** Writes a script to an executable file, which `remove` deletes. */
  readonly storeScript: (script: Uint8Array) => Promise<{ readonly path: string; remove(): Promise<void> }>;
  /** The shell that runs command lines. */
  readonly shell: string;
  /** The value of `disable_remote_exec`. */
  readonly disabled: boolean;
}

export class RemoteExec {
  readonly #options: RemoteExecOptions;
  readonly #stop = new AbortController();
  #runs = 0;

  constructor(options: RemoteExecOptions) {
    this.#options = options;
  }

  /** Kills the running commands. */
  stop(): void {
    this.#stop.abort();
  }

  /** Runs the job that the event names and resolves when it has finished. Never rejects. */
  async handle(event: Pick<UserEvent, 'ID' | 'Payload'>): Promise<void> {
    const { logger, disabled } = this.#options;
    if (disabled) {
      logger.info('ignoring remote exec event, disabled.', { event_id: event.ID });
      return;
    }
    if (this.#runs >= runsMax) {
      logger.warn('remote exec rejected because too many commands are running', { running: this.#runs });
      return;
    }
    this.#runs++;
    try {
      await this.#execute(event);
    } catch (error) {
      if (!this.#stop.signal.aborted) logger.error('remote exec failed', { error });
    } finally {
      this.#runs--;
    }
  }

  async #execute({ Payload }: Pick<UserEvent, 'Payload'>): Promise<void> {
    const { Prefix, Session } = parseGoJson(Payload ?? new Uint8Array()) as { Prefix?: string; Session?: string };
    if (!Prefix || !Session) throw new Error('the event lacks a key prefix or a session');
    const folder = new JobFolder(this.#options, Prefix, Session);
    const job = await folder.readJob();
    if (job === undefined) {
      this.#options.logger.debug('remote exec aborted, job missing');
      return;
    }
    if (!(await folder.write('ack'))) {
      this.#options.logger.debug('remote exec aborted, session not found');
      return;
    }
    let exitCode = failedExitCode;
    try {
      exitCode = await this.#run(job, folder);
    } finally {
      await folder.write('exit', Buffer.from(String(exitCode)));
    }
  }

  /** @returns the exit code, or -1 if a signal ended the process. */
  async #run(job: Job, folder: JobFolder): Promise<number> {
    const { clock, logger, processRunner, shell } = this.#options;
    const script = job.Script ? await this.#options.storeScript(Buffer.from(job.Script, 'base64')) : undefined;
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#stop.signal, ended.signal]);
    const output = new OutputChunker(clock, job.Wait ? job.Wait / nsPerMs : waitMsDefault);
    let totalBytes = 0;
    try {
      const argv = job.Args && job.Args.length > 0 ? job.Args : [shell, '-c', script?.path ?? job.Command ?? ''];
      logger.info('remote exec script', { script: argv.join(' ') });
      const running = processRunner
        .run(argv, {
          timeoutMs: runTimeoutMs,
          outputBytesMax: 0,
          signal,
          onOutput: (chunk) => {
            if (signal.aborted) return;
            totalBytes += chunk.length;
            if (totalBytes <= outputTotalBytesMax) return output.push(chunk);
            output.push(Buffer.from(`\n${outputLimitNotice}`));
            ended.abort(new Error(outputLimitNotice));
          },
          backpressure: () => output.drained(),
        })
        .finally(() => output.end());
      // The empty handler prevents an unhandled rejection. `running` is awaited below, after the output is written.
      running.catch(() => undefined);
      for (let chunk = await output.next(); chunk !== undefined; chunk = await output.next()) {
        if (!(await folder.writeOutput(chunk))) ended.abort(new Error('the session of the command has ended'));
      }
      const { exitCode, startError } = await running;
      if (startError === undefined) return exitCode ?? -1;
      logger.debug('failed to start remote exec', { error: startError });
      return failedExitCode;
    } finally {
      // The command is killed if it is still running after a failure, because its output would no longer be stored.
      ended.abort(new Error('failed to store the output of the command'));
      output.end();
      await script?.remove();
    }
  }
}

/** Reads a job from its KV prefix and writes this node's results there. */
class JobFolder {
  readonly #options: RemoteExecOptions;
  readonly #folder: string;
  readonly #session: string;
  #chunkCount = 0;

  constructor(options: RemoteExecOptions, prefix: string, session: string) {
    this.#options = options;
    this.#folder = `${trimTrailing(prefix, '/')}/${session}`;
    this.#session = session;
  }

  /** Returns the job, or undefined if its key does not exist. */
  async readJob(): Promise<Job | undefined> {
    // A stale read spreads the load of a large cluster over all servers. If that server has not replicated the job yet,
    // the leader is queried.
    for (const AllowStale of [true, false]) {
      const { Entries } = await this.#options.caller.call('KVS.Get', {
        ...this.#target(),
        Key: byteStringFromUtf8(`${this.#folder}/job`),
        AllowStale,
      });
      const value = Entries?.[0]?.Value;
      if (value) return parseGoJson(value) as Job;
    }
    return undefined;
  }

  /** Writes a key under this node's prefix. @returns false if the session has ended. */
  async write(name: string, value?: Uint8Array): Promise<boolean> {
    return this.#options.caller.call('KVS.Apply', {
      ...this.#target(),
      Op: 'lock',
      DirEnt: {
        Key: byteStringFromUtf8(`${this.#folder}/${this.#options.nodeName}/${name}`),
        Value: value ?? null,
        Session: this.#session,
      },
    });
  }

  /** Writes the next output chunk. An empty chunk is a heartbeat. */
  writeOutput(chunk: Uint8Array): Promise<boolean> {
    const number = (this.#chunkCount++).toString(16).padStart(5, '0');
    return this.write(`out/${number}`, chunk);
  }

  #target(): { readonly Datacenter: string; readonly Token?: string } {
    const Token = this.#options.token();
    return { Datacenter: this.#options.datacenter, ...(Token === '' ? {} : { Token }) };
  }
}

/**
 * Splits output into chunks. Full chunks are emitted at once, partial ones after an idle time, and empty ones as
 * heartbeats.
 */
class OutputChunker {
  readonly #clock: Clock;
  readonly #waitMs: number;
  readonly #buffered: Uint8Array[] = [];
  #bytes = 0;
  #ended = false;
  /** Whether no output has arrived for `outputIdleMs`, so that a partial chunk must be emitted. */
  #isFlushDue = false;
  #idle: Timer | undefined;
  #wake: (() => void) | undefined;
  readonly #drainListeners: (() => void)[] = [];

  constructor(clock: Clock, waitMs: number) {
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  push(chunk: Uint8Array): void {
    this.#buffered.push(chunk);
    this.#bytes += chunk.length;
    this.#idle?.cancel();
    this.#idle = this.#clock.after(outputIdleMs, () => {
      this.#isFlushDue = true;
      this.#wake?.();
    });
    this.#wake?.();
  }

  /** If the buffer is full, returns a promise that resolves when it has room again. */
  drained(): Promise<void> | undefined {
    if (this.#bytes <= outputBufferBytesMax) return undefined;
    return new Promise((resolve) => void this.#drainListeners.push(resolve));
  }

  end(): void {
    this.#ended = true;
    this.#idle?.cancel();
    this.#wake?.();
  }

  /** Returns the next chunk, or undefined after the last one. */
  async next(): Promise<Uint8Array | undefined> {
    let isHeartbeatDue = false;
    const heartbeat = this.#clock.after(this.#waitMs, () => {
      isHeartbeatDue = true;
      this.#wake?.();
    });
    try {
      for (;;) {
        if (this.#bytes >= outputBytes || (this.#bytes > 0 && (this.#isFlushDue || this.#ended))) return this.#take();
        if (this.#ended) return undefined;
        if (isHeartbeatDue) return new Uint8Array();
        await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    } finally {
      heartbeat.cancel();
    }
  }

  #take(): Uint8Array {
    const [first = new Uint8Array(), ...more] = this.#buffered.splice(0);
    const all = more.length === 0 ? first : Buffer.concat([first, ...more]);
    const chunk = all.subarray(0, outputBytes);
    const rest = all.subarray(outputBytes);
    if (rest.length > 0) this.#buffered.push(rest);
    this.#bytes = rest.length;
    this.#isFlushDue &&= rest.length > 0;
    if (this.#bytes <= outputBufferBytesMax) for (const resume of this.#drainListeners.splice(0)) resume();
    return chunk;
  }
}
