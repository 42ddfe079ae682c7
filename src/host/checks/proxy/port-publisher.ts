/** Protects a TCP check from a file or the API from the proxy, while a container has published its target. */
import type { CheckResult, CheckRunner } from '../runner.ts';
import { type TcpOptions, tcpRunner } from '../runners/tcp.ts';
import { graceMs, type ProxiedCheck, tcpBehindProxy } from './behind-proxy.ts';
import type { CheckTarget } from './published-port.ts';

/** One run of the container that has published a port. */
interface PortPublisher {
  readonly container: string;
  readonly startedAt: string;
}

/** Resolves to undefined unless the target is certainly a published port. It sends no request. */
export type FindPublisher = (target: CheckTarget) => Promise<PortPublisher | undefined>;

/** Such a check outlives containers, so each run looks for the current one. */
export function tcpBehindPublisher(
  check: Omit<ProxiedCheck, 'container'>,
  findPublisher: FindPublisher,
  options: TcpOptions,
): CheckRunner {
  const direct = tcpRunner(options);
  let current: (PortPublisher & { readonly runner: CheckRunner }) | undefined;
  let isHealthy = check.startsHealthy;
  const currentRunner = async (): Promise<CheckRunner> => {
    const publisher = await findPublisher(check.target);
    if (publisher === undefined) return direct;
    const { container, startedAt } = publisher;
    if (current?.container !== container || current.startedAt !== startedAt)
      current = { ...publisher, runner: tcpBehindProxy({ ...check, container, startsHealthy: isHealthy }, options) };
    return current.runner;
  };
  return {
    graceMs,
    endsByTimeout: true,
    async run(report, signal, releaseSlot) {
      const runner = await currentRunner();
      if (signal.aborted) return;
      const onResult = (result: CheckResult): void => {
        isHealthy = result.status === 'passing';
        report(result);
      };
      await runner.run(onResult, signal, releaseSlot);
    },
  };
}
