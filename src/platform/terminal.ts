/** Provides the terminal's size and a full-screen mode for interactive commands. */
import type { TerminalSession, Terminal, TerminalEvents } from '../base/interfaces/index.ts';

/** The fallback for terminals that do not report their size. */
const defaultSize = { columns: 80, rows: 24 } as const;
/** Switches to the alternate screen, hides the cursor and disables line wrapping. `leave` restores all three. */
const enter = '\u001b[?1049h\u001b[?25l\u001b[?7l\u001b[H\u001b[2J';
const leave = '\u001b[?7h\u001b[?25h\u001b[?1049l';
const exitSignals = ['SIGINT', 'SIGTERM'] as const;
/** Ctrl-Z must be handled here, because raw mode disables the terminal's signal keys. */
const suspendKey = '\u001a';

/** Returns undefined if standard output is not a terminal. */
export function processTerminal(): Terminal | undefined {
  const { stdout } = process;
  if (!stdout.isTTY) return undefined;
  // `process.stdin` is not used, because opening it makes the descriptor non-blocking for other processes too.
  const hasKeyboard = process.getBuiltinModule('node:tty').isatty(0);
  return {
    size: () => ({ columns: stdout.columns || defaultSize.columns, rows: stdout.rows || defaultSize.rows }),
    enterFullScreen: hasKeyboard ? enterFullScreen : undefined,
  };
}

function enterFullScreen({ onInput, onRedraw, onEnd }: TerminalEvents): TerminalSession {
  const { stdin, stdout } = process;
  let isActive = false;
  const activate = (): void => {
    isActive = true;
    stdin.setRawMode(true);
    stdout.write(enter);
  };
  const restoreScreen = (): void => {
    if (!isActive) return;
    isActive = false;
    stdout.write(leave);
    stdin.setRawMode(false);
  };
  /** Exits through SIGHUP, because Node.js aborts on a normal exit if it cannot reset a closed terminal. */
  const onDisconnect = (): void => {
    restoreScreen();
    process.removeAllListeners('SIGHUP');
    process.kill(process.pid, 'SIGHUP');
  };
  const onData = (data: Buffer | string): void => {
    const text = data.toString();
    if (text === suspendKey) {
      restoreScreen();
      process.kill(process.pid, 'SIGTSTP');
    } else onInput(text);
  };
  const onContinue = (): void => {
    activate();
    onRedraw();
  };
  // With an encoding set, the stream reassembles a multi-byte character that is split across chunks.
  stdin.setEncoding('utf8');
  stdin.on('data', onData).on('end', onDisconnect).on('error', onDisconnect);
  // The `error` listener is prepended so that it runs before other listeners, which would report a closed terminal as a
  // failure of the command.
  stdout.on('resize', onRedraw).prependListener('error', onDisconnect);
  for (const signal of exitSignals) process.on(signal, onEnd);
  // The normal screen is restored before a crash, so that the error stays readable.
  process
    .on('SIGHUP', onDisconnect)
    .on('SIGCONT', onContinue)
    .on('uncaughtExceptionMonitor', restoreScreen)
    .on('exit', restoreScreen);
  activate();
  return {
    write(text) {
      if (isActive) stdout.write(text);
    },
    restore() {
      stdin.off('data', onData).off('end', onDisconnect).off('error', onDisconnect).pause();
      stdout.off('resize', onRedraw).off('error', onDisconnect);
      for (const signal of exitSignals) process.off(signal, onEnd);
      process
        .off('SIGHUP', onDisconnect)
        .off('SIGCONT', onContinue)
        .off('uncaughtExceptionMonitor', restoreScreen)
        .off('exit', restoreScreen);
      restoreScreen();
    },
  };
}
