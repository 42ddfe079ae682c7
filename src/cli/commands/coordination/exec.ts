import { messageOf } from '../../../base/lib/index.ts';
import { RemoteExecution, type RemoteExecEvent } from '../../../api-client/index.ts';
import { compileGoRegexp } from '../../../base/codec/index.ts';
import { sleep } from '../../../base/interfaces/index.ts';
import { SystemClock } from '../../../platform/system-clock.ts';
import { attempt, CliError, type CliIo, command } from '../../command.ts';
import { serverFlags } from '../../shared-flags.ts';
import { readData } from '../../input.ts';

/** The default KV prefix for jobs. */
const prefixDefault = '_rexec';
/** The default time without a message after which the command stops waiting for nodes, in ms. */
const waitMsDefault = 2000;
/** The default time for the job to replicate to all servers before the event is fired, in ms. */
const replicationMsDefault = 200;
/** The exit code if the command failed on at least one node. */
const failedExitCode = 2;

export const exec = command({
  name: 'exec',
  operands: '[-|command...]',
  summary: 'Run a command on remote nodes',
  description: [
    'Runs a command on the nodes that match the regular expressions in -node, -service and -tag, and prints the output. Use "-" to read a script from standard input. Only agents with disable_remote_exec = false run the command. The exit code is 2 if the command fails on any node.',
  ],
  flags: {
    ...serverFlags,
    node: { kind: 'string', value: 'REGEXP', help: 'Target only nodes with a matching name.' },
    service: { kind: 'string', value: 'REGEXP', help: 'Target only nodes with a matching service.' },
    tag: {
      kind: 'string',
      value: 'REGEXP',
      help: 'Target only nodes whose service has a matching tag. Requires -service.',
    },
    prefix: { kind: 'string', value: 'PREFIX', help: 'KV prefix for the job data. Default: _rexec.' },
    shell: { kind: 'bool', help: 'Run the command in a shell. Default: true.' },
    wait: {
      kind: 'duration',
      value: 'DURATION',
      help: 'Time to wait for further responses before finishing. It is doubled while nodes are still running the command. Default: 2s.',
    },
    'wait-repl': {
      kind: 'duration',
      value: 'DURATION',
      help: 'Time to wait for the job to replicate to all servers. Default: 200ms.',
    },
    verbose: { kind: 'bool', help: 'Print progress messages.' },
  },
  async run({ io, values, args, out, warn, client }) {
    const { node = '', service = '', tag = '', prefix = prefixDefault, shell = true, verbose = false } = values;
    const { wait: waitMs = waitMsDefault } = values;
    const fromStdin = args.length === 1 && args[0] === '-';
    if (fromStdin && !shell) throw new CliError('Cannot configure -shell=false when reading from stdin');
    const script = fromStdin ? await readData('-', io) : Buffer.alloc(0);
    if (script.length === 0 && (fromStdin || args.length === 0)) {
      throw new CliError('Must specify a command to execute', { usage: true });
    }
    if (tag !== '' && service === '') throw new CliError('Cannot provide tag filter without service filter.');
    for (const [kind, pattern] of Object.entries({ node, service, tag })) checkPattern(kind, pattern);

    const agent = client();
    const clock = new SystemClock();
    const { Config: local } = await attempt(
      'Error querying Consul agent',
      agent.json<{ Config: { Datacenter: string; NodeName: string } }>('GET', '/v1/agent/self'),
    );
    const isRemoteDatacenter = values.datacenter !== undefined && values.datacenter !== local.Datacenter;
    const execution = await attempt(
      'Failed to create session',
      RemoteExecution.begin(
        agent,
        clock,
        prefix,
        isRemoteDatacenter ? { node: local.NodeName, datacenter: local.Datacenter } : undefined,
      ),
    );
    const stop = new AbortController();
    const removeHandler = io.onSignal(() => stop.abort());
    const logVerbose = (line: string): void => {
      if (verbose) out(line);
    };
    try {
      logVerbose(`Created remote execution session: ${execution.session}`);
      const job = { command: fromStdin || !shell ? '' : args.join(' '), args: shell ? [] : args, script, waitMs };
      await attempt('Failed to create job file', execution.upload(job));
      logVerbose('Uploaded remote execution spec');
      await sleep(clock, values['wait-repl'] ?? replicationMsDefault, stop.signal);
      const id = await attempt('Failed to fire event', execution.fire({ node, service, tag }));
      logVerbose(`Fired remote execution event: ${id}`);
      const startMs = clock.monotonicMs();
      const tally = await followResults(execution, clock, waitMs, stop.signal, (event) => print(event, verbose, io));
      out(`${tally.completed} / ${tally.acknowledged} node(s) completed / acknowledged`);
      logVerbose(`Completed in ${((clock.monotonicMs() - startMs) / 1000).toFixed(2)} seconds`);
      return tally.failed || tally.completed < tally.acknowledged ? failedExitCode : 0;
    } catch (error) {
      if (!stop.signal.aborted) throw error;
      warn('Interrupted. Commands that already started keep running on the nodes, but their output is not collected.');
      return 1;
    } finally {
      removeHandler();
      await execution.destroy();
    }
  },
});

function checkPattern(kind: string, pattern: string): void {
  try {
    compileGoRegexp(pattern);
  } catch (error) {
    throw new CliError(`Failed to compile ${kind} filter regexp: ${messageOf(error)}`, { cause: error });
  }
}

interface Tally {
  acknowledged: number;
  completed: number;
  /** Whether any node exited with a non-zero code. */
  failed: boolean;
}

/**
 * Reports events until none arrives within the wait time. The timeout is the only end condition, because the number of
 * nodes that will respond is unknown.
 */
async function followResults(
  execution: RemoteExecution,
  clock: SystemClock,
  waitMs: number,
  signal: AbortSignal,
  onEvent: (event: RemoteExecEvent) => void,
): Promise<Tally> {
  const tally: Tally = { acknowledged: 0, completed: 0, failed: false };
  const idleMs = (): number => (tally.acknowledged > tally.completed ? 2 * waitMs : waitMs);
  let lastEventMs = clock.monotonicMs();
  const count = (event: RemoteExecEvent): void => {
    if (event.kind === 'acknowledged') tally.acknowledged++;
    if (event.kind === 'exit') {
      tally.completed++;
      if (event.code !== 0) tally.failed = true;
    }
    onEvent(event);
    lastEventMs = clock.monotonicMs();
  };
  // The remaining time is passed to the blocking query as its wait. A local timer is not used, because it could expire
  // while results are still being read.
  for (let index = '', leftMs = waitMs; leftMs > 0; leftMs = lastEventMs + idleMs() - clock.monotonicMs()) {
    index = await attempt('Failed to read results', execution.results(index, Math.ceil(leftMs), signal, count));
  }
  return tally;
}

function print(event: RemoteExecEvent, verbose: boolean, { stdout }: CliIo): void {
  const out = (line: string): void => void stdout.write(`${line}\n`);
  switch (event.kind) {
    case 'acknowledged':
      if (verbose) out(`==> ${event.node}: acknowledged`);
      return;
    case 'alive':
      if (verbose) out(`==> ${event.node}: heartbeat received`);
      return;
    case 'output': {
      // The output is processed as Latin-1, which keeps every byte unchanged. It need not be UTF-8, and a chunk can end
      // inside a multi-byte character.
      const prefix = Buffer.from(`    ${event.node}:`).toString('latin1');
      const lines = event.output.toString('latin1').split('\n');
      const text = lines.map((line) => `${`${prefix} ${line}`.replace(/[ \t\r]+$/, '')}\n`).join('');
      stdout.write(Buffer.from(text, 'latin1'));
      return;
    }
    case 'exit':
      out(`==> ${event.node}: finished with exit code ${event.code}`);
  }
}
