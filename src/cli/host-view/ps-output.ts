/**
 * Renders the output of `ps`, which is either all containers of the host or the details of one. The functions are pure.
 */
import { curlLine, digLine, type HostLine, shell } from '../../views/index.ts';
import type { Host } from './fetch-host.ts';
import { matterOf, nameOf } from './host-row.ts';
import { drawCoast, isWide } from './host-table.ts';
import { explanation, joined } from './row-details.ts';
import type { Look } from './split-table.ts';
import { type Line, printable, say, wrapped } from './styled-text.ts';

/** The maximum width of wrapped text, in cells. */
const textWidthMax = 80;
/** The gap between two example commands on the footer line, in cells. */
const footGap = 6;

const paragraph = (text: string, width: number): Line[] =>
  wrapped(printable(text), Math.min(width, textWidthMax)).map((part) => [say(part)]);

/** @param flags The connection flags to include in example commands, so that they reach the same agent. */
export function hostPage(host: Host, look: Look, flags: string): readonly Line[] {
  const { view, isRegistering, silent } = host;
  const matter: Line = [say(`${host.name}: `), ...matterOf(view, isRegistering, isWide(look.width))];
  const engines = silent.flatMap((text) => paragraph(text, look.width));
  const [first] = view.lines;
  if (first === undefined) {
    if (silent.length > 0) return [matter, ...engines];
    const start = isRegistering
      ? [[...matter, say(' Start one:')], [], [say('  docker run -d --name hello -p 8080:80 nginx')]]
      : [matter, ...paragraph('This agent registers no containers; its option -registrator makes it.', look.width)];
    return start;
  }
  const { head, rows } = drawCoast(view, look);
  const why = `Why: portolan ps ${flags}${shell(printable(first.container?.name ?? nameOf(first)))}`;
  const known = view.lines.find(({ skipped }) => skipped === undefined);
  const foot = known === undefined ? [why] : [why, `Ask: ${askLine(nameOf(known), host)}`];
  const inOne = foot.join(' '.repeat(footGap));
  const isShort = inOne.length <= Math.min(look.width, textWidthMax);
  return [
    matter,
    ...engines,
    [],
    head,
    ...rows.map(({ line }) => line),
    [],
    ...(isShort ? [inOne] : foot).map((text) => [say(text)]),
  ];
}

export const askLine = (name: string, { askedAt }: Host): string => digLine(name, askedAt) ?? curlLine(name, askedAt);

/**
 * Returns the rows of the container with this name or ID, or else those of the service. The result is empty if neither
 * exists.
 */
export function linesOf({ view }: Host, wanted: string): readonly HostLine[] {
  const ofContainer = view.lines.filter(({ container }) => {
    return container !== undefined && (container.name === wanted || wanted.startsWith(container.id));
  });
  return ofContainer.length > 0
    ? ofContainer
    : view.lines.filter((line) => {
        return nameOf(line) === wanted || (line.service?.id ?? line.own?.ID) === wanted;
      });
}

/** Returns whether all rows pass, either on the whole host or for the given container or service. */
export function isWell(host: Host, wanted: string | undefined): boolean {
  const lines = wanted === undefined ? host.view.lines : linesOf(host, wanted);
  const hasEnded = lines.length === 0 && host.ended.some(({ name }) => name === wanted);
  return !hasEnded && lines.every(({ state }) => state === 'passing');
}

/** Renders the details of a container or service, or returns undefined if none has this name. */
export function containerPage(host: Host, wanted: string, look: Look): readonly Line[] | undefined {
  const { events, askedAt } = host;
  const lines = linesOf(host, wanted);
  if (lines.length === 0) {
    const called = ({ name }: { readonly name: string }): boolean => name === wanted;
    const [meant, ended] = [host.view.meant.find(called), host.ended.find(called)];
    if (meant !== undefined) return paragraph(`${wanted} is left out on purpose: ${meant.reason}.`, look.width);
    if (ended === undefined) return undefined;
    const last = `Its last words: docker logs --tail 20 ${shell(ended.name)}`;
    return [...paragraph(`${wanted} is not registered: ${ended.reason}.`, look.width), [say(last)]];
  }
  const width = Math.min(look.width, textWidthMax);
  return lines.flatMap((line, index) => {
    const page = joined(explanation(line, { events, askedAt, nowMs: look.nowMs, width }), true);
    return index === 0 ? page : [[], ...page];
  });
}
