/** TCP checks connect, optionally with TLS, and close the connection at once. */
import type { Clock, Timer } from '../../interfaces/index.ts';
import { splitHostPort } from '../../lib/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dialErrorText } from './dial-error.ts';
import { runProbe } from './network-probe.ts';
import { connectToTarget, type TargetTls } from './target-socket.ts';

/**
 * How long a connection must stay open with `failOnClose`, in ms. Docker's userland proxy accepts every connection and
 * closes it as soon as the container has refused the proxy's own connection, which normally takes a few milliseconds.
 */
const closeWaitMs = 1_000;
const closedText =
  "the connection was closed immediately; Docker's proxy does this if nothing listens in the container";

export function tcpRunner(options: {
  readonly target: string;
  readonly timeoutMs: number;
  readonly clock: Clock;
  /** If set, the TLS handshake must succeed too. */
  readonly secure?: TargetTls;
  /** Fails if the peer closes the connection at once without sending data. */
  readonly failOnClose?: boolean;
}): CheckRunner {
  const { target, secure } = options;
  return {
    run(report, signal) {
      const address = splitHostPort(target);
      if (address === undefined) {
        report({ status: 'critical', output: `dial tcp: address ${target}: missing port in address` });
        return Promise.resolve();
      }
      const onTimeout = (): CheckResult => ({ status: 'critical', output: `dial tcp ${target}: i/o timeout` });
      return runProbe({ ...options, onTimeout, report, signal }, (end) => {
        const socket = connectToTarget(address, secure);
        const kind = secure === undefined ? 'TCP' : 'TCP+TLS';
        const pass = (): void => end({ status: 'passing', output: `${kind} connect ${target}: Success` });
        let closeTimer: Timer | undefined;
        const waitForClose = (): void => {
          socket.once('data', pass);
          socket.once('end', () => end({ status: 'critical', output: `${kind} connect ${target}: ${closedText}` }));
          closeTimer = options.clock.after(Math.min(closeWaitMs, options.timeoutMs / 2), pass);
        };
        socket.once(
          secure === undefined ? 'connect' : 'secureConnect',
          options.failOnClose === true ? waitForClose : pass,
        );
        socket.once('error', (error) => end({ status: 'critical', output: dialErrorText(error, target) }));
        return () => {
          closeTimer?.cancel();
          socket.removeAllListeners();
          socket.on('error', () => undefined);
          socket.destroy();
        };
      });
    },
  };
}
