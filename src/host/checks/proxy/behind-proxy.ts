/**
 * Keeps a container's TCP check from passing on the proxy of a published port alone. The proxy accepts every connection,
 * and closes it if nothing listens in the container. A UDP check cannot tell, so it only gets a caveat.
 */
import type { Clock } from '../../../base/interfaces/index.ts';
import { waitAtMost } from '../../../base/lib/index.ts';
import { withCaveat } from '../../../base/model/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { type TcpOptions, tcpResult, tcpRunner } from '../runners/tcp.ts';
import { type UdpOptions, udpRunner } from '../runners/udp.ts';
import { CloseHistory } from './close-history.ts';
import type { ContainerSockets, Route, SocketTable } from './container-sockets.ts';
import { canAccept, type CheckTarget } from './published-port.ts';

/** How long a run waits for one answer of Docker, in ms. A later answer serves the next run. */
export const dockerWaitMs = 3_000;
/** A run waits for Docker at most twice. The rest is the time that the network probe gets to report its timeout, in ms. */
export const graceMs = 2 * dockerWaitMs + 1_000;

export interface ProxiedCheck {
  readonly container: string;
  readonly target: CheckTarget;
  /** Whether the check starts with a status that keeps its service in DNS. */
  readonly startsHealthy: boolean;
  readonly sockets: ContainerSockets;
  readonly clock: Clock;
}

export function tcpBehindProxy(check: ProxiedCheck, options: TcpOptions): CheckRunner {
  const { container, sockets, clock } = check;
  const success = tcpResult(options);
  const history = new CloseHistory();
  /** Only its identity matters. */
  const closed: CheckResult = { ...success };
  const unconfirmed = withCaveat(success, { kind: 'proxy' });
  /** What a close means, according to the last table that has arrived. */
  let resultOfClose: CheckResult = unconfirmed;

  const judge = async (port: number, table: SocketTable): Promise<CheckResult> => {
    const listeners = await table.listeners;
    // A server that used to keep its connections open shows its recovery by doing so again, and needs no table for that.
    if (listeners === undefined)
      return history.hasStayedOpen && resultOfClose.status === 'critical' ? resultOfClose : unconfirmed;
    if (canAccept(port, listeners)) return success;
    return (await table.mayBeRedirected()) ? unconfirmed : noListenerResult(options, port);
  };

  const consultTable = async (port: number, signal: AbortSignal): Promise<void> => {
    const table = sockets.tableOf(container, history.oldestUsableTableMs(clock.monotonicMs()));
    const judging = judge(port, table).then((result) => {
      history.recordTable(result.status === 'critical', table.requestedMs);
      resultOfClose = result;
    });
    await waitAtMost(clock, dockerWaitMs, judging, signal);
  };

  return choosingRunner(check, tcpRunner(options), async (port, signal, releaseSlot) => {
    const wasClosing = history.isClosing;
    // The table is read before the connection, because a server such as netcat stops listening for a moment after one.
    if (wasClosing) await consultTable(port, signal);
    const result = await resultOf(
      tcpRunner({ ...options, onClose: { waitMs: history.closeWaitMs, result: closed, includesReset: true } }),
      signal,
      releaseSlot,
    );
    if (result !== closed) {
      if (result.status === 'passing') history.recordOpenConnection();
      return result;
    }
    if (wasClosing) return resultOfClose;
    history.recordClose(clock.monotonicMs());
    resultOfClose = unconfirmed;
    // This very connection may have ended the listener, so a service that is in DNS waits for the next run's table.
    if (history.hasStayedOpen || !check.startsHealthy) await consultTable(port, signal);
    return resultOfClose;
  });
}

export function udpBehindProxy(check: ProxiedCheck, options: UdpOptions): CheckRunner {
  const proxied = udpRunner({ ...options, caveatOfSilence: { kind: 'proxy' } });
  return choosingRunner(check, udpRunner(options), (_port, signal) => resultOf(proxied, signal));
}

/** Uses `direct` unless Docker has confirmed that the target is a published port. */
function choosingRunner(
  { container, target, sockets, clock }: ProxiedCheck,
  direct: CheckRunner,
  runBehindProxy: (port: number, signal: AbortSignal, releaseSlot?: () => void) => Promise<CheckResult>,
): CheckRunner {
  let route: Route | 'unknown' | 'requested' = 'unknown';
  let hasWaited = false;
  const requestRoute = async (): Promise<void> => {
    route = 'requested';
    route = await sockets.findRoute(container, target).catch(() => 'unknown' as const);
  };
  return {
    graceMs,
    endsByTimeout: true,
    async run(report, signal, releaseSlot) {
      if (route === 'unknown' || route === 'stopped') {
        // A daemon that hangs delays only one run.
        const waits = route === 'stopped' || !hasWaited;
        const requesting = requestRoute();
        if (waits) await waitAtMost(clock, dockerWaitMs, requesting, signal);
        hasWaited = true;
      }
      report(
        await (typeof route === 'string'
          ? resultOf(direct, signal)
          : runBehindProxy(route.containerPort, signal, releaseSlot)),
      );
    },
  };
}

/** A network runner reports its result before its promise resolves. */
function resultOf(runner: CheckRunner, signal: AbortSignal, releaseSlot?: () => void): Promise<CheckResult> {
  return new Promise((resolve, reject) => void runner.run(resolve, signal, releaseSlot).catch(reject));
}

function noListenerResult(options: TcpOptions, containerPort: number): CheckResult {
  const reason = `Docker's proxy closed the connection, because nothing in the container accepts connections from outside on port ${containerPort}`;
  return tcpResult(options, reason);
}
