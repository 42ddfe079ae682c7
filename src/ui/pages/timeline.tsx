/** The timeline page of this host, with a lane for the last hour of each service and a list of events, newest first. */
import type { JSX } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import type { TimelineView } from '../../http/index.ts';
import type { HealthCheck, TimelineEvent } from '../../model/index.ts';
import { count, describeEvent, formatList, type State, stateOf } from '../../views/index.ts';
import { clock, now } from '../components/live-time.ts';
import { Loaded } from '../components/loaded.tsx';
import { SplitTable, Row } from '../components/split-table.tsx';
import { DividerIcon, stateClasses } from '../components/status-icon.tsx';
import { useLive } from '../data/live-query.ts';
import { lanesOf } from '../data/timeline-lanes.ts';
import { pageUrl } from '../router.ts';

const hourMs = 3_600_000;
/** The maximum number of events listed. The agent stores more. */
const shownMax = 300;
const lanesMax = 20;

export function TimelinePage({ node }: { readonly node: string }): JSX.Element {
  const timeline = useLive<TimelineView>('/v1/agent/timeline');
  const checks = useLive<Readonly<Record<string, HealthCheck>>>('/v1/agent/checks');
  useEffect(() => checks.refresh(), [timeline.data]);
  return (
    <Loaded live={timeline} what="view this host's timeline" needs={[{ resource: 'agent' }]}>
      {({ events }) => <Timeline node={node} events={events} checks={Object.values(checks.data ?? {})} />}
    </Loaded>
  );
}

function Timeline(props: {
  readonly node: string;
  readonly events: readonly TimelineEvent[];
  readonly checks: readonly HealthCheck[];
}): JSX.Element {
  const { node, events, checks } = props;
  const from = now.value - hourMs;
  const recent = events.filter(({ at }) => at > from);
  const started = recent.filter(({ kind }) => kind === 'started').length;
  const ended = recent.filter(({ kind }) => kind === 'ended').length;
  // Only registrations without a container are counted, because the others are already counted as container starts.
  const registered = recent.filter(({ kind, container }) => kind === 'registered' && container === '').length;
  const turned = new Set(recent.filter(({ to: state }) => state === 'critical').map(({ service }) => service)).size;
  const words = [
    ...(started > 0 ? [`${count(started, 'container')} started`] : []),
    ...(ended > 0 ? [`${count(ended, 'container')} exited`] : []),
    ...(registered > 0 ? [`${count(registered, 'service')} registered`] : []),
    ...(turned > 0 ? [`${count(turned, 'service')} became critical`] : []),
  ];
  return (
    <>
      <div class="title">
        <h1>Timeline of {node}</h1>
        <p class="say">
          {words.length === 0 ? 'No changes in the last hour.' : `In the last hour: ${formatList(words)}.`}
        </p>
      </div>
      <Lanes events={events} checks={checks} from={from} />
      <SplitTable
        kind="log"
        label="Events, newest first"
        head={[
          { place: 'land', children: 'Container' },
          { place: 'port', children: 'Time' },
          { place: 'name wide', children: 'Event' },
        ]}
      >
        {events
          .slice(-shownMax)
          .reverse()
          .map((event) => (
            <EventRow key={event.index} event={event} node={node} />
          ))}
        {events.length === 0 && (
          <Row
            cells={[
              { place: 'land' },
              { place: 'port' },
              { place: 'name wide last', children: 'No events since the agent started.' },
            ]}
          />
        )}
      </SplitTable>
    </>
  );
}

function EventRow({ event, node }: { readonly event: TimelineEvent; readonly node: string }): JSX.Element {
  const state: State =
    event.kind === 'turned'
      ? stateOf(event.to ?? '')
      : event.kind === 'ended' || event.kind === 'stopping' || event.kind === 'gone'
        ? 'stopping'
        : 'passing';
  return (
    <Row
      cells={[
        {
          place: 'land',
          children:
            event.container === '' ? (
              ''
            ) : (
              <a class="plainlink" href={pageUrl('nodes', node, 'containers', event.container)}>
                {event.container}
              </a>
            ),
        },
        { place: 'port', children: clock(event.at) },
        {
          place: 'name wide last',
          children: (
            <>
              <DividerIcon state={state} />
              <b>{event.service || event.check || event.container}</b>{' '}
              <span class={event.kind === 'turned' && state !== 'passing' ? stateClasses[state] : ''}>
                {describeEvent(event)}
              </span>
              {event.kind === 'turned' && event.to !== 'passing' && (
                <pre class="muted">
                  {event.previousOutput ? `previous output: ${event.previousOutput.trim()}\n` : ''}
                  {event.output ? `current output:  ${event.output.trim()}` : ''}
                </pre>
              )}
            </>
          ),
        },
      ]}
    />
  );
}

function Lanes(props: {
  readonly events: readonly TimelineEvent[];
  readonly checks: readonly HealthCheck[];
  readonly from: number;
}): JSX.Element | null {
  const { events, checks, from } = props;
  const lanes = useMemo(() => lanesOf(events, checks), [events, checks]);
  const until = from + hourMs;
  const at = (ms: number): number => Math.min(100, Math.max(0, ((ms - from) / hourMs) * 100));
  const shown = lanes.filter(({ segments }) => segments.at(-1)!.to > from).slice(0, lanesMax);
  if (shown.length === 0) return null;
  const quarter = hourMs / 4;
  const ticks = [1, 2, 3].map((part) => from + part * quarter);
  return (
    <div
      class="split-table lanes"
      role="img"
      aria-label="Service health over the last hour. The table below lists the same events."
    >
      <div class="row lane">
        <div class="land" />
        <div class="track">
          {ticks.map((ms) => (
            <span key={ms} class="tick" style={{ left: `${at(ms)}%` }}>
              <span>{clock(ms).slice(0, 5)}</span>
            </span>
          ))}
          <span class="tick now">
            <span>now</span>
          </span>
        </div>
      </div>
      {shown.map(({ id, label, segments }) => (
        <div key={id} class="row lane">
          <div class="land">{label}</div>
          <div class="track">
            {segments
              .filter((segment) => segment.to > from)
              .map((segment) => (
                <span
                  key={segment.from}
                  class={`seg ${segment.state}`}
                  style={{
                    left: `${at(segment.from)}%`,
                    width: `${at(Math.min(segment.to, until)) - at(segment.from)}%`,
                  }}
                />
              ))}
          </div>
        </div>
      ))}
    </div>
  );
}
