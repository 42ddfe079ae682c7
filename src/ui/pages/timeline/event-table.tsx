/** Lists the events of the timeline, newest first. */
import type { JSX } from 'preact';
import type { TimelineEvent } from '../../../base/model/index.ts';
import { count, describeEvent, stateOfEvent } from '../../../views/index.ts';
import { Empty } from '../../components/data-states.tsx';
import { clock } from '../../components/live-time.ts';
import { Row, SplitTable } from '../../components/split-table.tsx';
import { DividerIcon, stateClasses } from '../../components/status-icon.tsx';
import { pageUrl } from '../../router.ts';
import { WideRow } from '../catalog/shared-row-components.tsx';

/** The maximum number of events listed. The agent stores more. */
const shownMax = 300;

export function EventTable(props: { readonly node: string; readonly events: readonly TimelineEvent[] }): JSX.Element {
  const { node, events } = props;
  const shown = events.slice(-shownMax).reverse();
  return (
    <SplitTable
      kind="log"
      label="Events, newest first"
      head={[
        { place: 'source', children: 'Container' },
        { place: 'port', children: 'Time' },
        { place: 'name wide', children: 'Event' },
      ]}
    >
      {shown.map((event) => (
        <EventRow key={event.index} event={event} node={node} />
      ))}
      {events.length > shownMax && (
        <WideRow>
          <span class="muted">Zoom in to see {count(events.length - shownMax, 'earlier event')}.</span>
        </WideRow>
      )}
      {events.length === 0 && (
        <WideRow>
          <Empty title="There are no events in this time range." />
        </WideRow>
      )}
    </SplitTable>
  );
}

function EventRow({ event, node }: { readonly event: TimelineEvent; readonly node: string }): JSX.Element {
  const state = stateOfEvent(event);
  const isFailure = state === 'critical' || state === 'warning';
  return (
    <Row
      cells={[
        {
          place: 'source',
          children:
            event.container === '' ? (
              ''
            ) : (
              <a class="plainlink" title={event.container} href={pageUrl('nodes', node, 'containers', event.container)}>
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
              <b>{event.service || (event.kind.startsWith('check-') ? 'The node' : event.check) || 'Container'}</b>{' '}
              <span class={isFailure ? stateClasses[state] : ''}>{describeEvent(event)}</span>
              {event.to !== undefined && event.to !== 'passing' && (event.output || event.previousOutput) && (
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
