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
import { type Line, printable, styled } from './styled-text.ts';

/** The maximum number of events to draw. The agent stores more, and the web UI shows them. */
const shownMax = 300;

export function timeline(events: readonly TimelineEvent[], nowMs: number): readonly Line[] {
  const shown = withoutRepetitions(inOrderOfTime(events).filter(isListedEvent)).slice(-shownMax).reverse();
  if (shown.length === 0) return [[styled('No events since the agent started.', 'dim')]];
  const times = shown.map(({ at }) => formatTime(at, nowMs));
  const timeWidth = Math.max(...times.map(({ length }) => length));
  const containerWidth = Math.max(...shown.map(({ container }) => widthOf(printable(container))));
  return shown.map((event, index) => {
    // The subject is the name of the service or check that the event concerns. It is empty for a container event.
    const subject = event.service || event.check || '';
    const indent = ' '.repeat(2 + containerWidth - widthOf(printable(event.container)));
    return [
      styled(`${times[index]!.padStart(timeWidth)}${indent}${event.container}`, 'dim'),
      styled(subject === '' ? '  ' : `  ${subject} `),
      styled(describeEvent(event), styleOf(stateOfEvent(event))),
    ];
  });
}
