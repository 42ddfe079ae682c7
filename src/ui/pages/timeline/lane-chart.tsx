/**
 * Draws the timeline's lanes, which are horizontal bars that each show the health of one instance or container.
 * Dragging across them selects a new time range.
 */
import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { count, describeEvent, formatTime } from '../../../views/index.ts';
import type { Lane } from './lanes.ts';
import { ticksOf, type TimeRange } from './time-range.ts';

/** The maximum number of lanes shown. The worst lanes are sorted first, so the healthiest are omitted. */
const lanesMax = 40;
/** The shortest drag that zooms, as a share of the axis. A shorter one is probably a click. */
const dragShareMin = 0.01;
const legend = {
  passing: 'passing',
  warning: 'warning',
  critical: 'critical',
  maintenance: 'maintenance',
  stopped: 'stopped',
  paused: 'paused',
  unused: 'unused port',
  unchecked: 'no check',
  pending: 'no result',
  loop: 'restart loop',
  crash: 'crash',
};

export function LaneChart(props: {
  readonly lanes: readonly Lane[];
  readonly range: TimeRange;
  readonly onZoom: (range: TimeRange) => void;
}): JSX.Element {
  const { lanes, range, onZoom } = props;
  const axis = useRef<HTMLDivElement>(null);
  // The drag is stored in a signal instead of component state, so that the next pointer event sees the new value even
  // if the chart has not been rendered again.
  const drag = useSignal<{ readonly start: number; readonly end: number } | undefined>(undefined);
  const span = range.to - range.from;
  const percent = (ms: number): string => `${(ms / span) * 100}%`;
  const position = ({ from, to }: TimeRange) => ({ left: percent(from - range.from), width: percent(to - from) });
  const timeAt = ({ clientX }: PointerEvent): number => {
    const { left, width } = axis.current!.getBoundingClientRect();
    return range.from + Math.min(1, Math.max(0, (clientX - left) / width)) * span;
  };
  const between = (a: number, b: number): TimeRange => ({ from: Math.min(a, b), to: Math.max(a, b) });
  const startDrag = (event: PointerEvent): void => {
    if (event.button !== 0) return;
    (event.currentTarget as HTMLElement).setPointerCapture(event.pointerId);
    drag.value = { start: timeAt(event), end: timeAt(event) };
  };
  const moveDrag = (event: PointerEvent): void => {
    if (drag.value !== undefined) drag.value = { ...drag.value, end: timeAt(event) };
  };
  const endDrag = (event: PointerEvent): void => {
    const end = timeAt(event);
    const start = drag.value?.start ?? end;
    drag.value = undefined;
    if (Math.abs(end - start) > span * dragShareMin) onZoom(between(start, end));
  };
  const { times, hasSeconds } = ticksOf(range);
  const grid = times.map((time) => <span key={time} class="tick" style={{ left: percent(time - range.from) }} />);
  const selection = drag.value && (
    <span class="selection" style={position(between(drag.value.start, drag.value.end))} />
  );
  return (
    <div
      class="split-table lanes"
      role="img"
      aria-label="Health of each instance over time, with crashes and restart loops. The table below lists the same events."
      onPointerDown={startDrag}
      onPointerMove={moveDrag}
      onPointerUp={endDrag}
      onPointerCancel={() => (drag.value = undefined)}
    >
      <div class="row lane">
        <div class="source" />
        <div ref={axis} class="track axis">
          {times.map((time) => (
            <span key={time} class="tick" style={{ left: percent(time - range.from) }}>
              <span class={labelClass((time - range.from) / span)}>{tickLabel(time, hasSeconds)}</span>
            </span>
          ))}
          {selection}
        </div>
      </div>
      {lanes.slice(0, lanesMax).map(({ id, service, instance, segments, loops, crashes }) => (
        <div key={id} class="row lane">
          <div class="source" title={id}>
            <b>{service || instance}</b>{' '}
            {instance !== service && <span class="muted">{service === '' ? 'no service' : instance}</span>}
          </div>
          <div class="track">
            {grid}
            {segments.map((segment, index) => (
              <span key={index} class={`seg ${segment.state}`} style={position(segment)} />
            ))}
            {loops.map((loop) => (
              <span key={loop.from} class="seg loop" style={position(loop)} title="Restart loop" />
            ))}
            {crashes.map((exit) => (
              <span
                key={exit.index}
                class="seg crash"
                style={{ left: percent(exit.at - range.from) }}
                title={`${formatTime(exit.at, Date.now())} ${exit.container} ${describeEvent(exit)}`}
              />
            ))}
            {selection}
          </div>
        </div>
      ))}
      <div class="row lane">
        <div class="source muted">
          {lanes.length > lanesMax && `and ${count(lanes.length - lanesMax, 'more lane')}`}
        </div>
        <div class="track legend">
          {Object.entries(legend).map(([state, text]) => (
            <span key={state}>
              <span class={`seg ${state}`} /> {text}
            </span>
          ))}
        </div>
      </div>
    </div>
  );
}

/** Hides a label that the end of the axis would cut off. `share` is the position of its tick, from 0 to 1. */
function labelClass(share: number): string {
  if (share > 0.9) return 'clipped';
  return share > 0.75 ? 'clipped-on-phone' : '';
}

function tickLabel(time: number, hasSeconds: boolean): string {
  if (hasSeconds) return new Date(time).toLocaleTimeString('en-GB');
  return formatTime(time, Date.now()).replace(/(\d\d:\d\d):\d\d$/, '$1');
}
