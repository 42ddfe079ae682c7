/** Renders the host's events, newest first, with one line for each event. The function is pure. */
import type { TimelineEvent } from '../../base/model/index.ts';
import {
  describeEvent,
  formatTime,
  inOrderOfTime,
  isListedEvent,
  stateOfEvent,
  withoutRepetitions,
} from '../../views/index.ts';
import { widthOf } from '../text-formatting.ts';
import { styleOf } from './row-field-formatting.ts';
import { type Line, styled } from './styled-text.ts';

/** The maximum number of events to draw. The agent stores more, and the web UI shows them. */
const shownMax = 300;

export function timeline(events: readonly TimelineEvent[], nowMs: number): readonly Line[] {
  const shown = withoutRepetitions(inOrderOfTime(events).filter(isListedEvent)).slice(-shownMax).reverse();
  if (shown.length === 0) return [[styled('No events since the agent started.', 'dim')]];
  const rows = shown.map((event) => {
    // The subject is the name of the service or check that the event concerns. It is empty for a container event.
    const subject = event.service || event.check || '';
    return {
      event,
      time: styled(formatTime(event.at, nowMs), 'dim'),
      container: styled(event.container, 'dim'),
      subject,
    };
  });
  const timeWidth = Math.max(...rows.map(({ time }) => widthOf(time.text)));
  const containerWidth = Math.max(...rows.map(({ container }) => widthOf(container.text)));
  return rows.map(({ event, time, container, subject }) => {
    const before = ' '.repeat(timeWidth - widthOf(time.text));
    const between = ' '.repeat(2 + containerWidth - widthOf(container.text));
    return [
      styled(before),
      time,
      styled(between),
      container,
      styled(subject === '' ? '  ' : `  ${subject} `),
      styled(describeEvent(event), styleOf(stateOfEvent(event))),
    ];
  });
}
