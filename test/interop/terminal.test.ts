// Runs `top` against a built agent in a real pseudo-terminal, which script(1) opens. The screen and the terminal modes
// must be restored however the command exits.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { freePorts } from '../helpers/free-ports.mjs';
import { Screen } from '../helpers/terminal-screen.ts';
import { waitUntil } from '../helpers/wait.ts';

const bundle = resolve(import.meta.dirname, '../../dist/portolan.js');

let agent: AgentProcess;
let address: string;
let child: ChildProcess | undefined;

beforeAll(async () => {
  const [http = 0, dns = 0] = await freePorts(2);
  address = `127.0.0.1:${http}`;
  agent = new AgentProcess({ ports: { http, dns } });
  await agent.start();
  await agent.request('PUT', '/v1/agent/service/register', { Name: 'web', Port: 8080 });
});
afterAll(() => agent?.close());
afterEach(() => child?.kill('SIGKILL'));

const top = (): string => `${process.execPath} ${bundle} top -http-addr=${address}`;

/** Runs a shell command in a terminal. The default runs `top`, then prints its exit code and the terminal modes. */
async function open(
  command = `${top()} & echo "pid $!"; fg >/dev/null; echo "ended $?"; stty -a`,
): Promise<{ readonly screen: Screen; readonly type: (keys: string) => void; readonly pid: number }> {
  child = spawn('script', ['-qfec', `bash -mc 'stty rows 20 cols 90; ${command}'`, '/dev/null'], {
    env: { ...process.env, TERM: 'xterm', LANG: 'C.UTF-8', SHELL: '/bin/sh' },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const screen = new Screen();
  child.stdout!.setEncoding('utf8').on('data', (text: string) => screen.write(text));
  await waitUntil(
    () => `the service list; the screen shows\n${screen.mainText}${screen.text}`,
    () => screen.text.includes('(○ web'),
  );
  return { screen, type: (keys) => child!.stdin!.write(keys), pid: Number(/pid (\d+)/.exec(screen.mainText)?.[1]) };
}

test.each<[string, number, (session: Awaited<ReturnType<typeof open>>) => void]>([
  ['q', 0, ({ type }) => type('q')],
  ['Ctrl-C', 0, ({ type }) => type('\u0003')],
  ['SIGTERM', 0, ({ pid }) => process.kill(pid, 'SIGTERM')],
  ['SIGHUP', 129, ({ pid }) => process.kill(pid, 'SIGHUP')],
])('after %s the terminal is restored and the exit code is %i', async (_title, code, end) => {
  const session = await open();
  const { screen } = session;
  expect([screen.isAlternate, screen.isCursorShown]).toEqual([true, false]);
  expect(screen.text.split('\n')).toHaveLength(20);
  const ended = once(child!, 'close');
  end(session);
  await ended;
  expect([screen.isAlternate, screen.isCursorShown]).toEqual([false, true]);
  expect(screen.mainText).toContain(`ended ${code}\r`);
  expect(screen.mainText).toMatch(/ icanon .* echo /s);
});

test('closing the terminal ends top with the usual exit code for SIGHUP', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-terminal-'));
  const exitCodeFile = join(directory, 'code');
  try {
    // The shell survives the hangup and records the exit code.
    const { screen } = await open(`trap "" HUP; ${top()}; echo "code $?" >${exitCodeFile}`);
    expect(screen.isAlternate).toBe(true);
    child!.kill('SIGKILL');
    const code = await waitUntil(
      'the exit code',
      () => existsSync(exitCodeFile) && (readFileSync(exitCodeFile, 'utf8').trim() || undefined),
    );
    expect(code).toBe('code 129');
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
