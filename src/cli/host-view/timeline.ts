/** Renders the host's events, newest first, with one line for each event. The function is pure. */
import type { TimelineEvent } from '../../model/index.ts';
import { clockOf, happened } from '../../views/index.ts';
import { toneOf } from './host-row.ts';
import { type Line, say, widthOf } from './styled-text.ts';

/** The maximum number of events to draw. The agent stores more, and the web UI shows them. */
const shownMax = 300;

export function timeline(events: readonly TimelineEvent[], nowMs: number): readonly Line[] {
  const shown = events.slice(-shownMax).reverse();
  if (shown.length === 0) return [[say('Nothing since this agent started.', 'dim')]];
  const rows = shown.map((event) => {
    // A container event has no service or check name.
    const who = event.service || event.check || '';
    return { event, time: say(clockOf(event.at, nowMs), 'dim'), land: say(event.container, 'dim'), who };
  });
  const timeWidth = Math.max(...rows.map(({ time }) => widthOf(time.text)));
  const landWidth = Math.max(...rows.map(({ land }) => widthOf(land.text)));
  return rows.map(({ event, time, land, who }) => {
    const before = ' '.repeat(timeWidth - widthOf(time.text));
    const between = ' '.repeat(2 + landWidth - widthOf(land.text));
    return [
      say(before),
      time,
      say(between),
      land,
      say(who === '' ? '  ' : `  ${who} `),
      say(happened(event), toneOf(event.to ?? '')),
    ];
  });
}
