import { SystemClock } from '../../platform/system-clock.ts';
import { CliError, command, expectNoArgs } from '../command.ts';
import { clientFlags } from '../flags.ts';
import { glyphsFor, fetchHost, formatQueryError, toAnsi } from '../host-view/index.ts';
import {
  drawScreen,
  initialState,
  watchCluster,
  watchHost,
  parseKeys,
  ScreenDiffer,
  handleKey,
  type ScreenOptions,
  clampScroll,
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
    const first = await fetchHost(agent).catch((error: unknown) => {
      throw new CliError(formatQueryError(error), { cause: error });
    });

    let state = initialState(first);
    const glyphs = glyphsFor(io.env);
    const painter = new ScreenDiffer();
    const options = (): ScreenOptions => ({ ...terminal.size(), glyphs, nowMs: clock.wallMs() });
    let drawnMs = -drawMs;
    let isDrawScheduled = false;
    const draw = (): void => {
      drawnMs = clock.monotonicMs();
      const bytes = painter.paint(drawScreen(state, options()).map((line) => toAnsi(line, color)));
      if (bytes !== '') screen.write(bytes);
    };
    const scheduleDraw = (): void => {
      if (isDrawScheduled) return;
      isDrawScheduled = true;
      clock.after(Math.max(0, drawnMs + drawMs - clock.monotonicMs()), () => {
        isDrawScheduled = false;
        if (!end.signal.aborted) draw();
      });
    };
    const end = new AbortController();
    /** Cancels the cluster queries, which run only while a cluster list is shown. */
    let cluster: AbortController | undefined;
    const updateClusterWatch = (): void => {
      if (state.list === 'host') {
        cluster?.abort();
        cluster = undefined;
      } else if (cluster === undefined) {
        cluster = new AbortController();
        const signal = AbortSignal.any([cluster.signal, end.signal]);
        const onCluster = (update: Parameters<typeof withCluster>[1]): void => {
          state = withCluster(state, update);
          updateClusterWatch();
          scheduleDraw();
        };
        void watchCluster(agent, clock, onCluster, signal);
      }
    };
    const screen = terminal.takeOver({
      onInput(text) {
        for (const key of parseKeys(text)) {
          const { state: next, action } = handleKey(state, key);
          state = clampScroll(next, options());
          if (action?.what === 'copy') screen.write(toClipboard(action.text));
          if (action?.what === 'quit') {
            end.abort();
            return;
          }
        }
        updateClusterWatch();
        draw();
      },
      onRedraw() {
        screen.write(painter.clear());
        draw();
      },
      onEnd: () => end.abort(),
    });
    try {
      draw();
      const tick = (): void => {
        if (end.signal.aborted) return;
        scheduleDraw();
        clock.after(tickMs, tick);
      };
      tick();
      await watchHost(
        agent,
        clock,
        {
          onHost(host) {
            state = withHost(state, host);
            scheduleDraw();
          },
          onFailure(isDenied) {
            state = { ...state, failure: state.failure ?? { sinceMs: clock.wallMs(), isDenied } };
            scheduleDraw();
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
