/** The terminal of this process. */
import type { TakenTerminal, Terminal, TerminalEvents } from '../interfaces/index.ts';

/** Of terminals that do not tell theirs. */
const usualSize = { columns: 80, rows: 24 } as const;
/** Another screen, without cursor and without lines that go on below: what was there comes back with the first. */
const enter = '\u001b[?1049h\u001b[?25l\u001b[?7l\u001b[H\u001b[2J';
const leave = '\u001b[?7h\u001b[?25h\u001b[?1049l';
const ends = ['SIGINT', 'SIGTERM'] as const;
/** Ctrl-Z: nobody else looks for it while keys come one by one. */
const suspendKey = '\u001a';

/** Undefined when standard output is no terminal. */
export function processTerminal(): Terminal | undefined {
  const { stdout } = process;
  if (!stdout.isTTY) return undefined;
  const { stdin } = process;
  return {
    size: () => ({ columns: stdout.columns || usualSize.columns, rows: stdout.rows || usualSize.rows }),
    takeOver: stdin.isTTY ? takeOver : undefined,
  };
}

function takeOver({ onInput, onRedraw, onEnd }: TerminalEvents): TakenTerminal {
  const { stdin, stdout } = process;
  let isOurs = false;
  const take = (): void => {
    isOurs = true;
    stdin.setRawMode(true);
    stdout.write(enter);
  };
  const giveBack = (): void => {
    if (!isOurs) return;
    isOurs = false;
    stdout.write(leave);
    stdin.setRawMode(false);
  };
  /** Ends the process as a hang-up does: node itself aborts when it cannot reset a terminal that has gone. */
  const onGone = (): void => {
    giveBack();
    process.removeAllListeners('SIGHUP');
    process.kill(process.pid, 'SIGHUP');
  };
  const onData = (data: Buffer | string): void => {
    const text = data.toString();
    if (text === suspendKey) {
      giveBack();
      process.kill(process.pid, 'SIGTSTP');
    } else onInput(text);
  };
  const onContinue = (): void => {
    take();
    onRedraw();
  };
  // Characters may come in parts.
  stdin.setEncoding('utf8');
  stdin.on('data', onData).on('end', onGone).on('error', onGone);
  // Before those who would take it for an error of ours.
  stdout.on('resize', onRedraw).prependListener('error', onGone);
  for (const signal of ends) process.on(signal, onEnd);
  // An error of our own is printed where it can be read.
  process.on('SIGHUP', onGone).on('SIGCONT', onContinue).on('uncaughtExceptionMonitor', giveBack).on('exit', giveBack);
  take();
  return {
    write(text) {
      if (isOurs) stdout.write(text);
    },
    giveBack() {
      stdin.off('data', onData).off('end', onGone).off('error', onGone).pause();
      stdout.off('resize', onRedraw).off('error', onGone);
      for (const signal of ends) process.off(signal, onEnd);
      process
        .off('SIGHUP', onGone)
        .off('SIGCONT', onContinue)
        .off('uncaughtExceptionMonitor', giveBack)
        .off('exit', giveBack);
      giveBack();
    },
  };
}
