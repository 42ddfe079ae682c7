/** The timeline of this host. The summary, the lanes and the event list all show the same time range. */
import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { TimelineView } from '../../../http/index.ts';
import { marksFailure, type TimelineEvent } from '../../../base/model/index.ts';
import { formatDuration, inOrderOfTime, isListedEvent, type State, withoutRepetitions } from '../../../views/index.ts';
import { Empty } from '../../components/data-states.tsx';
import { clock, now } from '../../components/live-time.ts';
import { Loaded } from '../../components/loaded.tsx';
import { useLive } from '../../data/live-query.ts';
import { navigate, query } from '../../router.ts';
import { Clauses, failingClause } from '../catalog/count-summary.tsx';
import { urlWith } from '../catalog/filter-bar.tsx';
import { timelinePath, useHost } from '../host/use-host.ts';
import { EventTable } from './event-table.tsx';
import { LaneChart } from './lane-chart.tsx';
import { lanesInRange, lanesOf } from './lanes.ts';
import { clampRange, fitRange, hourMs, shiftRange, type TimeRange, zoomRange } from './time-range.ts';

/**
 * The predefined time ranges, which advance as new events arrive. Each entry holds the value of the `range` query
 * parameter and a label.
 */
const presets = [
  ['', 'Latest events'],
  ['hour', 'Last hour'],
  ['all', 'All events'],
] as const;

const steps: readonly (readonly [string, (range: TimeRange) => TimeRange])[] = [
  ['Zoom in', (range) => zoomRange(range, 0.5)],
  ['Zoom out', (range) => zoomRange(range, 2)],
  ['Earlier', (range) => shiftRange(range, -0.5)],
  ['Later', (range) => shiftRange(range, 0.5)],
];

export function TimelinePage({ node }: { readonly node: string }): JSX.Element {
  const timeline = useLive<TimelineView>(timelinePath);
  const title = `Timeline of ${node}`;
  return (
    <Loaded
      live={timeline}
      title={title}
      what="view this host's timeline"
      needs={[{ resource: 'agent' }, { resource: 'service' }]}
      isEmpty={({ events }) => events.length === 0}
    >
      {({ events }) =>
        events.length > 0 ? (
          <Timeline title={title} node={node} events={events} />
        ) : (
          <div class="title">
            <h1>{title}</h1>
            <Empty title="There have been no events since the agent started.">
              Container starts, registrations and changes of health appear here.
            </Empty>
          </div>
        )
      }
    </Loaded>
  );
}

/** Returns the range that the URL selects, and the name of its preset unless the user has zoomed. */
function selectedRange(events: readonly TimelineEvent[], nowMs: number): { range: TimeRange; preset?: string } {
  const [from = 0, to = 0] = ['from', 'to'].map((name) => Number(query.value.get(name)));
  if (from > 0 && to > from && Number.isFinite(to)) return { range: clampRange({ from, to }, nowMs) };
  const preset = query.value.get('range') ?? '';
  if (preset === 'hour') return { range: { from: nowMs - hourMs, to: nowMs }, preset };
  const times = events.map(({ at }) => at);
  return { range: fitRange(times, nowMs, preset === 'all' ? Infinity : hourMs), preset };
}

function Timeline(props: {
  readonly title: string;
  readonly node: string;
  readonly events: readonly TimelineEvent[];
}): JSX.Element {
  const { title, node } = props;
  const host = useHost().data;
  const events = useMemo(() => inOrderOfTime(props.events), [props.events]);
  // The newest event's time is used if it is later than the browser's time, because the agent's clock may be ahead.
  const nowMs = Math.max(now.value, events.at(-1)!.at);
  const { range, preset } = selectedRange(events, nowMs);
  const allLanes = useMemo(() => lanesOf(events, host?.registrator.exits), [events, host]);
  const lanes = lanesInRange(allLanes, range);
  const failing = host?.view.failing ?? [];
  const shown = events.filter((event) => event.at >= range.from && event.at <= range.to && isListedEvent(event));
  const show = (next: TimeRange): void => {
    const { from, to } = clampRange(next, nowMs);
    navigate(urlWith({ range: '', from: String(from), to: String(to) }));
  };
  const lanesThatWere = (state: State): number => lanes.filter(({ worst }) => worst === state).length;
  const eventsOf = (wanted: TimelineEvent['kind']) => shown.filter(({ kind }) => kind === wanted);
  const started = new Set(eventsOf('started').map(({ container }) => container));
  const failedExits = shown.filter(marksFailure);
  const inLoop = new Set(failedExits.flatMap(({ container, restartLoop }) => (restartLoop ? container : [])));
  const failed = new Set(failedExits.map(({ container }) => container));
  const exited = new Set(eventsOf('ended').flatMap(({ container }) => (failed.has(container) ? [] : container)));
  const [critical, warning] = [lanesThatWere('critical'), lanesThatWere('warning')];
  // Only services without a container are counted here, because the others are already counted as container starts.
  const registered = eventsOf('registered').filter(({ container }) => container === '').length;
  return (
    <>
      <div class="title">
        <h1>{title}</h1>
        <p class="summary">
          {critical + warning + failing.length + failed.size === 0 && 'No instance failed. '}
          <Clauses
            clauses={[
              failingClause(failing),
              { number: failed.size - inLoop.size, one: 'container crashed', many: 'containers crashed', tone: 'crit' },
              {
                number: inLoop.size,
                one: 'container was in a restart loop',
                many: 'containers were in restart loops',
                tone: 'crit',
              },
              { number: critical, one: 'instance was critical', many: 'instances were critical', tone: 'crit' },
              { number: warning, one: 'instance had a warning', many: 'instances had warnings', tone: 'warn' },
              {
                number: lanesThatWere('stopping'),
                one: 'instance was in maintenance',
                many: 'instances were in maintenance',
              },
              { number: started.size, one: 'container started', many: 'containers started' },
              { number: exited.size, one: 'container stopped', many: 'containers stopped' },
              { number: registered, one: 'instance was registered', many: 'instances were registered' },
            ]}
          />
        </p>
        <p class="facts">
          <span>
            From {clock(range.from)} to {range.to === nowMs ? 'now' : clock(range.to)} (
            {formatDuration(range.to - range.from)})
          </span>
          <span>Drag across the lanes to zoom in.</span>
        </p>
      </div>
      <div class="filter" role="group" aria-label="Time range">
        <span class="bar zoom">
          {steps.map(([label, change]) => (
            <button key={label} type="button" class="button quiet" onClick={() => show(change(range))}>
              {label}
            </button>
          ))}
        </span>
        <span id="states">
          {presets.map(([value, label]) => (
            <a
              key={value}
              href={urlWith({ range: value, from: '', to: '' })}
              aria-current={value === preset ? 'true' : undefined}
            >
              {label}
            </a>
          ))}
        </span>
      </div>
      <LaneChart lanes={lanes} range={range} onZoom={show} />
      <EventTable node={node} events={withoutRepetitions(shown)} />
    </>
  );
}
