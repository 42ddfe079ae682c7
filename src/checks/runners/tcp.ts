/** TCP checks connect, optionally with TLS, and close the connection at once. */
import type { Clock } from '../../interfaces/index.ts';
import { splitHostPort } from '../../lib/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dialErrorText } from './dial-error.ts';
import { runProbe } from './network-probe.ts';
import { connectToTarget, type TargetTls } from './target-socket.ts';

export function tcpRunner(options: {
  readonly target: string;
  readonly timeoutMs: number;
  readonly clock: Clock;
  /** If set, the TLS handshake must succeed too. */
  readonly secure?: TargetTls;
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
        socket.once(secure === undefined ? 'connect' : 'secureConnect', () =>
          end({ status: 'passing', output: `${kind} connect ${target}: Success` }),
        );
        socket.once('error', (error) => end({ status: 'critical', output: dialErrorText(error, target) }));
        return () => {
          socket.removeAllListeners();
          socket.on('error', () => undefined);
          socket.destroy();
        };
      });
    },
  };
}
