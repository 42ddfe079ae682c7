/**
 * Runs what must work while the agent waits for its network: the containers resolve outside names, commands learn the
 * reason, and the supervisor can stop the agent.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { Config } from '../../base/config/index.ts';
import { ContainerDns } from '../../dns/index.ts';
import type { ProbeDeps } from '../../host/environment/index.ts';
import type { HostModel } from '../../host/host-model/index.ts';
import type { ProblemsView } from '../../http/index.ts';
import type { Clock, Logger, Metrics, Random } from '../../base/interfaces/index.ts';
import { isLoopback, isUnspecified } from '../../base/lib/index.ts';
import type { LogSystem } from '../../platform/log/logger.ts';
import { notifyReady } from '../../platform/systemd-notify.ts';
import { dnsOptions } from '../component-options.ts';
import type { ProblemList } from '../problems/problem-list.ts';
import { joinWaitMsMax } from '../readiness.ts';
import { installSignalHandlers, SignalHandler, signalPolicyOf } from '../signals.ts';

interface StandbyContext {
  readonly config: Config;
  readonly clock: Clock;
  readonly probes: ProbeDeps;
  readonly host: HostModel;
  readonly env: NodeJS.ProcessEnv;
  readonly random: Random;
  readonly log: LogSystem;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly problems: ProblemList;
}

/** @returns the function that stops all of it, so that the agent's components can open the same ports. */
export async function startStandby(context: StandbyContext): Promise<() => Promise<void>> {
  const { config, env, clock, logger } = context;
  const removeSignalHandlers = installSignalHandlers(createSignalHandler(context));
  // A missing network must not block the system's boot.
  const deadline = clock.after(joinWaitMsMax, () => {
    void notifyReady({ logger, status: 'Waiting for its network; "portolan doctor" shows why', variables: env });
  });
  const dns = config.containerDns ? createForwarder(context) : undefined;
  const [http] = await Promise.all([serveReason(context), dns?.start()]);
  return async () => {
    deadline.cancel();
    http?.close().closeAllConnections();
    dns?.markStopping();
    await dns?.stop();
    removeSignalHandlers();
  };
}

/** Nothing has been started that needs an orderly stop. */
function createSignalHandler({ config, env, clock, log, logger }: StandbyContext): SignalHandler {
  const exit = (code: number): void => {
    log.close();
    process.exit(code);
  };
  const reload = (): Promise<void> => Promise.reject(new Error('the agent has not started yet; restart it instead'));
  const actions = { reload, leave: () => Promise.resolve(), exit, abort: exit };
  return new SignalHandler({ logger, clock, policy: signalPolicyOf(config, env, logger), actions });
}

/** This server is never marked as ready, so it responds to the names of services with SERVFAIL and reads no catalog. */
function createForwarder(context: StandbyContext): ContainerDns {
  const { config, clock, random, logger, metrics, problems, probes, host } = context;
  const options = dnsOptions(config);
  const unavailable = (): Promise<never> => Promise.reject(new Error('the agent is waiting for its network'));
  return new ContainerDns({
    clock,
    random,
    logger: logger.named('dns'),
    metrics,
    problems,
    options: () => options,
    readFile: probes.readFile,
    gateway: () => host.refresh().networks.gateway,
    networks: host.networks,
    portHolders: host.portHolders,
    caller: { call: unavailable },
    projectOf: unavailable,
    shortNames: config.virtualAddresses.enabled ? { isKnown: () => false, addressOf: unavailable } : undefined,
  });
}

/**
 * Responds with status 503 and the reason, except on the route from which `doctor` reads it. No token can be checked,
 * so the server listens only on loopback. Returns undefined if the API is not there, or if its port is in use.
 */
async function serveReason({ config, problems }: StandbyContext): Promise<Server | undefined> {
  const host = config.addresses.http.find((address) => isLoopback(address) || isUnspecified(address));
  if (host === undefined || config.ports.http <= 0) return undefined;
  const server = createServer(({ url }, response) => {
    const view: ProblemsView = { problems: problems.connectivity };
    if (url === '/v1/agent/connectivity') {
      response.writeHead(200, { 'Content-Type': 'application/json' }).end(JSON.stringify(view));
    } else {
      response.writeHead(503, { 'Content-Type': 'text/plain' }).end(view.problems[0]?.cause);
    }
  });
  server.listen(config.ports.http, isLoopback(host) ? host : '127.0.0.1');
  return await once(server, 'listening').then(
    () => server,
    () => undefined,
  );
}
