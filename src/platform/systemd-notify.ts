/**
 * Notifies systemd that the agent is ready. Node.js has no Unix datagram sockets, so `systemd-notify` sends the
 * message, and the unit needs `NotifyAccess=all`. Without `NOTIFY_SOCKET`, nothing is sent.
 */
import { spawn } from 'node:child_process';
import type { Logger } from '../base/interfaces/index.ts';

/** The timeout of `systemd-notify`, in ms. It sends only one datagram. */
const notifyTimeoutMs = 5000;

export interface NotifyOptions {
  readonly logger: Logger;
  /** The text that `systemctl status` shows. */
  readonly status: string;
  /** The process environment. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** The path of `systemd-notify`, which tests override. */
  readonly command?: string;
}

/** Sends `READY=1` if systemd expects it. A failure is logged, and the promise never rejects. */
export function notifyReady({ logger, status, variables, command = 'systemd-notify' }: NotifyOptions): Promise<void> {
  const socket = variables['NOTIFY_SOCKET'];
  if (socket === undefined || socket === '') return Promise.resolve();
  return new Promise((resolve) => {
    const child = spawn(command, ['--ready', `--status=${status}`], {
      stdio: 'ignore',
      timeout: notifyTimeoutMs,
      env: { NOTIFY_SOCKET: socket, PATH: variables['PATH'] ?? '/usr/bin:/bin' },
    });
    child.unref();
    const fail = (reason: string): void => {
      logger.warn('failed to notify systemd that the agent is ready', { command, reason });
      resolve();
    };
    child.on('error', (error) => fail(error.message));
    child.on('exit', (code, signal) => {
      if (code === 0) resolve();
      else fail(`the command exited with ${signal ?? `exit code ${code}`}`);
    });
  });
}
