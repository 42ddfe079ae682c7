import { AgentClient, type ClientFlags, createHttpBackend, resolveClientOptions } from '../../api-client/index.ts';
import { type Logger, logLevels, sleep } from '../../interfaces/index.ts';
import { createLogger } from '../../platform/log/logger.ts';
import { SystemClock } from '../../platform/system-clock.ts';
import { createRegistrator } from '../../registrator/index.ts';
import { CliError, type CliIo, command, orCliError } from '../command.ts';
import { oneOf } from '../flags.ts';
import { mappingFlags, noMetrics, createRegistratorContext } from '../shared/registrator-flags.ts';
import { writeVersion } from './version.ts';

/** The exit code for an invalid command line, as in gliderlabs/registrator. */
const usageExitCode = 2;
/** The default delay between attempts to reach the agent at startup, in ms. */
const retryIntervalMsDefault = 2000;
/** The interval of the no-op timer that keeps the process alive, in ms. */
const keepAliveMs = 60_000;

export const registrator = command({
  name: 'registrator',
  operands: 'consul://HOST:PORT',
  summary: 'Register containers with a separate agent',
  description: [
    'Watches Docker and registers container ports as services through an agent\'s HTTP API. The address is consul://HOST:PORT, consul-tls://HOST:PORT or consul-unix:///PATH. With only "consul://", the address comes from CONSUL_HTTP_ADDR. Use the agent on the same host, because services belong to the node of the agent that registers them.',
    'A Portolan agent does not need this separate process. Run "portolan agent -registrator" instead.',
  ],
  usageExitCode,
  flags: {
    ...mappingFlags,
    ttl: { kind: 'int', value: 'SECONDS', help: 'Accepted for compatibility. It has no effect.' },
    'ttl-refresh': {
      kind: 'int',
      value: 'SECONDS',
      help: 'Accepted for compatibility, together with -ttl. It has no effect.',
    },
    'retry-attempts': {
      kind: 'int',
      value: 'N',
      help: 'Number of times to retry the connection to the agent at startup, or -1 for unlimited. Default: 0.',
    },
    'retry-interval': {
      kind: 'int',
      value: 'MS',
      help: 'Interval between connection attempts, in milliseconds. Default: 2000.',
    },
    'on-exit': {
      kind: 'string',
      value: 'MODE',
      help: 'What to do with the services on exit: leave (keep them registered) or deregister. Default: leave.',
    },
    'log-level': { kind: 'string', value: 'LEVEL', help: `Log level: ${logLevels.join(', ')}. Default: info.` },
    'log-json': { kind: 'bool', help: 'Write logs as JSON.' },
    version: { kind: 'bool', help: 'Print the version.' },
  },
  async run({ io, values, args, help, dependencies }) {
    if (values.version) {
      writeVersion(io, dependencies.version);
      return 0;
    }
    const [uri] = args;
    if (uri === undefined || args.length > 1) {
      const problem =
        uri === undefined
          ? "Missing required argument: the agent's address, such as"
          : 'Too many arguments: expected one agent address, such as';
      throw new CliError(`${problem} consul://127.0.0.1:8500\n\n${help}`, { exitCode: usageExitCode });
    }
    checkTtl(values.ttl ?? 0, values['ttl-refresh'] ?? 0);
    const intervalMs = values['retry-interval'] ?? retryIntervalMsDefault;
    if (intervalMs <= 0) throw new CliError('-retry-interval must be greater than 0');
    const onExit = oneOf('on-exit', values['on-exit'], ['leave', 'deregister']) ?? 'leave';
    const clock = new SystemClock();
    const output = io.logOutput?.() ?? io.stdout;
    const log = createLogger({
      level: oneOf('log-level', values['log-level']?.toLowerCase(), logLevels) ?? 'info',
      json: values['log-json'] ?? false,
      stdout: { write: (text) => output.write(text), isTTY: io.isTTY },
      clock,
    });
    const logger = log.logger.named('registrator');
    const client = backendClient(io, uri, clock, logger);
    const shutdown = new AbortController();
    const removeHandler = io.onSignal((signal) => shutdown.abort(new Error(signal)));
    // The clock's timers are unreferenced, so this interval keeps the process alive while it waits for a retry or for
    // containers.
    const keepAliveTimer = setInterval(() => undefined, keepAliveMs);
    try {
      const context = await createRegistratorContext(values, io.env, logger);
      await waitForAgent(client, values['retry-attempts'] ?? 0, intervalMs, clock, logger, shutdown.signal);
      const service = createRegistrator({
        ...context,
        backend: createHttpBackend(client),
        logger,
        metrics: noMetrics,
        onEngineUp: () => context.hostAddress.onEngineConnected(),
      });
      const isNeeded = context.options.ip === '' && !context.options.internal;
      await context.hostAddress.start(() => service.reconcile(), { isNeeded });
      service.start();
      await new Promise<void>((resolve) => {
        if (shutdown.signal.aborted) resolve();
        else shutdown.signal.addEventListener('abort', () => resolve(), { once: true });
      });
      context.hostAddress.stop();
      logger.info('Stopping', { signal: (shutdown.signal.reason as Error).message });
      await service.stop(onExit === 'leave' ? 'leave-services' : 'deregister-all');
      return 0;
    } catch (error) {
      if (shutdown.signal.aborted) return 0;
      throw error;
    } finally {
      clearInterval(keepAliveTimer);
      removeHandler();
      client.close();
      log.close();
    }
  },
});

function checkTtl(ttl: number, refresh: number): void {
  if ((ttl === 0) !== (refresh === 0)) {
    throw new CliError('-ttl and -ttl-refresh must be specified together or not at all');
  }
  if (ttl > 0 && ttl <= refresh) throw new CliError('-ttl must be greater than -ttl-refresh');
}

/** @throws CliError if the URI scheme is not one of the Consul schemes. */
function backendClient({ env }: CliIo, uri: string, clock: SystemClock, logger: Logger): AgentClient {
  const [, scheme, rest = ''] = /^([a-z\d-]+):\/\/(.*)$/i.exec(uri.trim()) ?? [];
  const addresses: Readonly<Record<string, ClientFlags>> = {
    consul: { httpAddr: rest.replace(/\/.*$/, '') },
    'consul-tls': { httpAddr: rest === '' ? undefined : `https://${rest}` },
    'consul-unix': { httpAddr: `unix://${rest}` },
  };
  const flags = scheme === undefined || !Object.hasOwn(addresses, scheme) ? undefined : addresses[scheme];
  if (flags === undefined) {
    throw new CliError(
      `unrecognized backend: ${uri}; use consul://HOST:PORT, consul-tls://HOST:PORT or consul-unix:///PATH`,
    );
  }
  const options = orCliError(() => resolveClientOptions(env, flags));
  if (options.warning !== undefined) logger.warn(options.warning);
  return new AgentClient(options, clock);
}

/** Waits until the agent responds to `/v1/status/leader`, like the startup ping of gliderlabs/registrator. */
async function waitForAgent(
  client: AgentClient,
  attempts: number,
  intervalMs: number,
  clock: SystemClock,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    try {
      await client.ok('GET', '/v1/status/leader', { signal });
      return;
    } catch (error) {
      signal.throwIfAborted();
      const reason = (error as Error).message;
      if (attempts >= 0 && attempt >= attempts) {
        throw new CliError(
          `cannot reach the agent at ${client.endpoint}: ${reason}; use -retry-attempts=-1 to wait for it`,
        );
      }
      logger.warn('Agent is unreachable; retrying', { agent: client.endpoint, error: reason });
      await sleep(clock, intervalMs, signal);
    }
  }
}
