import { SystemClock } from '../../platform/system-clock.ts';
import { CliError, command, expectNoArgs } from '../command.ts';
import { clientFlags } from '../flags.ts';
import { marksFor, readHost, whyNoAnswer, write } from '../host-view/index.ts';
import {
  drawScreen,
  firstState,
  followCluster,
  followHost,
  keysOf,
  Painter,
  press,
  type ScreenOptions,
  scrolled,
  toClipboard,
  withCluster,
  withHost,
} from '../top/index.ts';

/** The minimum time between redraws for data changes, in ms. A key press redraws immediately. */
const drawMs = 250;
/** The interval at which the clock and the ages on the screen are updated, in ms. */
const tickMs = 1_000;

export const top = command({
  name: 'top',
  summary: 'The same as ps, kept up to date, with reasons and keys',
  description: [
    'Shows what runs on this host, how others know it, and how it is, and why the selected line is like this. It changes by itself. Keys: j and k or arrows move, enter shows all about a line, l what happened on this host, s and n services and nodes of the cluster, d, c and e copy a dig line, a curl line or lines for the compose file, / finds, ? lists all keys, q ends.',
    'It needs a terminal; in pipes and scripts use portolan ps.',
  ],
  flags: clientFlags,
  async run({ io, args, client, color }) {
    expectNoArgs(args);
    const { terminal } = io;
    if (terminal?.takeOver === undefined || io.env.TERM === 'dumb') {
      throw new CliError('portolan top needs a terminal to draw on and keys to read; without one: portolan ps');
    }
    const agent = client();
    const clock = new SystemClock();
    const first = await readHost(agent).catch((error: unknown) => {
      throw new CliError(whyNoAnswer(error), { cause: error });
    });

    let state = firstState(first);
    const marks = marksFor(io.env);
    const painter = new Painter();
    const options = (): ScreenOptions => ({ ...terminal.size(), marks, nowMs: clock.wallMs() });
    let drawnMs = -drawMs;
    let isPlanned = false;
    const draw = (): void => {
      drawnMs = clock.monotonicMs();
      const bytes = painter.paint(drawScreen(state, options()).map((line) => write(line, color)));
      if (bytes !== '') screen.write(bytes);
    };
    const drawSoon = (): void => {
      if (isPlanned) return;
      isPlanned = true;
      clock.after(Math.max(0, drawnMs + drawMs - clock.monotonicMs()), () => {
        isPlanned = false;
        if (!end.signal.aborted) draw();
      });
    };
    const end = new AbortController();
    /** Cancels the cluster queries, which run only while a cluster list is shown. */
    let cluster: AbortController | undefined;
    const followWhatIsShown = (): void => {
      if (state.list === 'host') {
        cluster?.abort();
        cluster = undefined;
      } else if (cluster === undefined) {
        cluster = new AbortController();
        const signal = AbortSignal.any([cluster.signal, end.signal]);
        const onCluster = (news: Parameters<typeof withCluster>[1]): void => {
          state = withCluster(state, news);
          followWhatIsShown();
          drawSoon();
        };
        void followCluster(agent, clock, onCluster, signal);
      }
    };
    const screen = terminal.takeOver({
      onInput(text) {
        for (const key of keysOf(text)) {
          const { state: next, deed } = press(state, key);
          state = scrolled(next, options());
          if (deed?.what === 'copy') screen.write(toClipboard(deed.text));
          if (deed?.what === 'quit') {
            end.abort();
            return;
          }
        }
        followWhatIsShown();
        draw();
      },
      onRedraw() {
        screen.write(painter.forget());
        draw();
      },
      onEnd: () => end.abort(),
    });
    try {
      draw();
      const tick = (): void => {
        if (end.signal.aborted) return;
        drawSoon();
        clock.after(tickMs, tick);
      };
      tick();
      await followHost(
        agent,
        clock,
        {
          onHost(host) {
            state = withHost(state, host);
            drawSoon();
          },
          onLost(isRefusal) {
            state = { ...state, lost: state.lost ?? { sinceMs: clock.wallMs(), isRefusal } };
            drawSoon();
          },
        },
        end.signal,
      );
      return 0;
    } finally {
      end.abort();
      screen.giveBack();
    }
  },
});
