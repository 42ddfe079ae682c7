/**
 * Renders a host as a split table, with containers on the left and their services on the right. The functions are pure.
 */
import { count, gist, type HostLine, type HostView, some, span } from '../../views/index.ts';
import { addressOf, nameOf, reasonOf, tagsOf } from './host-row.ts';
import { type Coast, type Column, drawShore, type Look } from './split-table.ts';

/** The minimum width, in cells, at which the image, age, tags and check output get columns. */
const wideFrom = 140;

/** Output of unlimited width, such as a pipe, uses the narrow layout. */
export const isWide = (width: number): boolean => width >= wideFrom && width !== Infinity;

const port: Column<HostLine> = { head: 'PORT', text: (line) => line.port };
const service: Column<HostLine> = { head: 'SERVICE', isSoft: true, text: nameOf };
const address: Column<HostLine> = { head: 'ADDRESS', text: addressOf };
const tags: Column<HostLine> = { head: 'TAGS', isSoft: true, text: (line) => tagsOf(line).join(',') };
const check: Column<HostLine> = { head: 'CHECK', text: saidBy };

function saidBy({ checks, state }: HostLine): string {
  const worst = checks.find(({ Status }) => Status === state) ?? checks[0];
  return worst === undefined ? 'no check' : gist(worst).trimEnd();
}

export function drawCoast({ lines, meant, ended }: HostView, look: Look): Coast {
  /** A column for a container attribute. It is shown only in the first row of a container with several ports. */
  const ofContainer = (head: string, text: (container: NonNullable<HostLine['container']>) => string) => ({
    head,
    text: ({ isFirst, container }: HostLine) => (isFirst && container !== undefined ? text(container) : ''),
  });
  const container = { ...ofContainer('CONTAINER', ({ name }) => name), isSoft: true };
  const image = { ...ofContainer('IMAGE', (it) => it.image), isSoft: true };
  const age = (since: number): string => span(look.nowMs - since);
  const up = ofContainer('UP', ({ startedAt }) => (startedAt === '' ? '' : age(Date.parse(startedAt))));
  const health: Column<HostLine> = {
    head: 'HEALTH',
    isHealth: true,
    text: ({ state, since }) => (since === undefined ? state : `${state} ${age(since)}`),
  };
  const last = [
    ...(meant.length > 0 ? [`left out on purpose: ${some(meant.map(({ name }) => name))}`] : []),
    ...(ended > 0 ? [`${count(ended, 'container')} not running`] : []),
  ].join('; ');
  const what = {
    stateOf: ({ state }: HostLine) => state,
    instead: (line: HostLine) => (line.skipped === undefined ? undefined : `not registered: ${reasonOf(line)}`),
  };
  if (isWide(look.width)) {
    const land = [image, up, container, port];
    return drawShore(lines, { ...what, land, sea: [service, address, tags, health], tail: check }, last, look);
  }
  const below = (line: HostLine): string => (line.state === 'passing' ? '' : saidBy(line));
  return drawShore(lines, { ...what, land: [container, port], sea: [service, address, health], below }, last, look);
}
