import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createLogger } from '../../../src/platform/log/logger.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { notifyReady } from '../../../src/platform/systemd-notify.ts';

let directory = '';
beforeEach(() => (directory = mkdtempSync(join(tmpdir(), 'portolan-notify-'))));
afterEach(() => rmSync(directory, { recursive: true }));

/** Writes a fake systemd-notify. */
function helper(script: string): string {
  const path = join(directory, 'notify');
  writeFileSync(path, `#!/bin/sh\n${script}\n`);
  chmodSync(path, 0o755);
  return path;
}

async function notify(variables: Record<string, string>, command: string): Promise<string> {
  const written: string[] = [];
  const stdout = { write: (text: string) => written.push(text) };
  const { logger } = createLogger({ level: 'info', json: false, stdout, clock: new SystemClock(), color: false });
  await notifyReady({ logger, status: 'Running', variables, command });
  return written.join('');
}

test('systemd-notify receives the socket, --ready and the status', async () => {
  const out = join(directory, 'out');
  const command = helper(`echo "$NOTIFY_SOCKET $*" > ${out}`);
  expect(await notify({ NOTIFY_SOCKET: '/run/n', PATH: '/usr/bin:/bin' }, command)).toBe('');
  expect(readFileSync(out, 'utf8')).toBe('/run/n --ready --status=Running\n');
});

test('systemd-notify is not run if NOTIFY_SOCKET is empty', async () => {
  expect(await notify({ NOTIFY_SOCKET: '' }, '/missing')).toBe('');
});

test.each([
  ['is missing', () => join(directory, 'missing'), /ENOENT/],
  ['fails', () => helper('exit 3'), /exit code 3/],
])('a systemd-notify that %s only causes a warning', async (_title, command, reason) => {
  const log = await notify({ NOTIFY_SOCKET: '/run/n' }, command());
  expect(log).toMatch(/\[WARN\] {2}agent: failed to notify systemd that the agent is ready/);
  expect(log).toMatch(reason);
});
