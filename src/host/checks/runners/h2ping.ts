/** HTTP/2 ping checks pass if the server accepts the connection and acknowledges a PING frame. */
import type { Clock } from '../../../base/interfaces/index.ts';
import { splitHostPort } from '../../../base/lib/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dialErrorText } from './dial-error.ts';
import { runProbe } from './network-probe.ts';
import { openHttp2Session } from './target-socket.ts';
import type { CheckTls } from './tls-options.ts';

export function h2pingRunner(options: {
  readonly target: string;
  readonly timeoutMs: number;
  readonly useTls: boolean;
  readonly skipVerify: boolean;
  readonly serverName: string | undefined;
  readonly tls: CheckTls;
  readonly clock: Clock;
}): CheckRunner {
  const { target, useTls } = options;
  return {
    endsByTimeout: true,
    async run(report, signal) {
      const address = splitHostPort(target);
      if (address === undefined) {
        report({ status: 'critical', output: `dial tcp: address ${target}: missing port in address` });
        return;
      }
      const onTimeout = (): CheckResult => ({
        status: 'critical',
        output: `Failed to send ping to ${target}: timed out`,
      });
      await runProbe({ ...options, onTimeout, report, signal }, (end) => {
        const fail = (error: unknown): void => end({ status: 'critical', output: dialErrorText(error, target) });
        const { session, close } = openHttp2Session(address, useTls ? options : undefined, fail);
        session.once('connect', () => {
          if (session.destroyed) return;
          session.ping((error) => {
            if (error === null) end({ status: 'passing', output: 'HTTP2 ping was successful' });
            else fail(error);
          });
        });
        return close;
      });
    },
  };
}
