/**
 * UDP checks send an empty datagram. Few servers respond to one, so no response counts as passing, as in Consul. The
 * check fails if the host reports that the port is unreachable.
 */
import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import type { Clock } from '../../../base/interfaces/index.ts';
import { splitHostPort } from '../../../base/lib/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dialErrorText } from './dial-error.ts';
import { runProbe } from './network-probe.ts';

export function udpRunner(options: {
  readonly target: string;
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly lookup?: LookupFunction | undefined;
}): CheckRunner {
  const { target } = options;
  return {
    endsByTimeout: true,
    run(report, signal) {
      const address = splitHostPort(target);
      if (address === undefined) {
        report({ status: 'critical', output: `dial udp: address ${target}: missing port in address` });
        return Promise.resolve();
      }
      const passing = { status: 'passing', output: `UDP connect ${target}: Success` } as const;
      let isSent = false;
      const onTimeout = (): CheckResult =>
        isSent ? passing : { status: 'critical', output: `dial udp: lookup ${address.host}: i/o timeout` };
      return runProbe({ ...options, onTimeout, report, signal }, (end) => {
        let close = (): void => undefined;
        let isFinished = false;
        const fail = (error: Error): void => {
          end({ status: 'critical', output: dialErrorText(error, target).replace(/^dial tcp/, 'dial udp') });
        };
        const resolve: LookupFunction = (isIP(address.host) === 0 && options.lookup) || lookup;
        // An empty host means localhost, as in Go.
        resolve(address.host || 'localhost', {}, (error, ip, family) => {
          if (isFinished) return;
          if (error !== null) {
            fail(error);
            return;
          }
          const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
          close = () => {
            socket.removeAllListeners();
            socket.on('error', () => undefined);
            socket.close();
          };
          socket.on('error', fail);
          socket.once('message', () => end(passing));
          // The datagram is sent from a connected socket, because only such a socket receives ICMP "port unreachable"
          // errors.
          socket.once('connect', () => {
            isSent = true;
            socket.send('');
          });
          try {
            socket.connect(address.port, ip as string);
          } catch (invalid) {
            // `connect` throws synchronously for port 0, which is reported as a failed check.
            fail(invalid as Error);
          }
        });
        return () => {
          isFinished = true;
          close();
        };
      });
    },
  };
}
