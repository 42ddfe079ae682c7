/**
 * Keeps a container's check from failing only because an agent on a bridge cannot reach the published port. Without its
 * userland proxy, Docker 28 and earlier drop all packets between two bridges, whichever address the agent connects to.
 */
import { waitAtMost } from '../../../base/lib/index.ts';
import { withCaveat } from '../../../base/model/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dockerWaitMs, graceMs, type ProxiedCheck } from './behind-proxy.ts';
import { canAccept } from './published-port.ts';

/** Until the check has reached its target once, the container's socket table decides a run that cannot connect. */
export function withListenerFallback(runner: CheckRunner, check: Omit<ProxiedCheck, 'startsHealthy'>): CheckRunner {
  const { container, target, sockets, clock } = check;
  let hasConnected = false;
  /** Whether the port listens, and no connection arrives there. It keeps its value while Docker gives no answer. */
  let isBlocked = false;

  const consultTable = async (): Promise<void> => {
    const route = await sockets.findRoute(container, target);
    if (typeof route === 'string') return void (isBlocked = false);
    const listeners = await sockets.tableOf(container, clock.monotonicMs()).listeners;
    if (listeners === undefined) return;
    // A server that hangs drops connections too, once its accept queue is full.
    const mayHang = !isBlocked && listeners.some(({ port, hasQueue }) => port === route.containerPort && hasQueue);
    isBlocked = canAccept(route.containerPort, listeners) && !mayHang;
  };

  return {
    ...runner,
    graceMs: graceMs + dockerWaitMs,
    async run(report, signal, releaseSlot) {
      let unanswered: CheckResult | undefined;
      const onResult = (result: CheckResult): void => {
        hasConnected ||= result.status === 'passing' || result.status === 'warning';
        if (!hasConnected && result.status === 'critical' && result.connectFailure === 'unreachable')
          unanswered = result;
        else report(result);
      };
      await runner.run(onResult, signal, releaseSlot);
      if (unanswered === undefined) return;
      const consulting = consultTable().catch(() => undefined);
      await waitAtMost(clock, dockerWaitMs, consulting, signal);
      report(
        isBlocked ? withCaveat({ status: 'passing', output: unanswered.output }, { kind: 'listener' }) : unanswered,
      );
    },
  };
}
