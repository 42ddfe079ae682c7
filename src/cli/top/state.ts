/** What `top` shows and what keys do to it. Pure: a state and a key in, a state and what to do out. */
import { curlLine, digLine } from '../../views/index.ts';
import { type Host, printable } from '../host-view/index.ts';
import { type Cluster, hostListing, type Listing, nodesListing, servicesListing } from './table-rows.ts';

export interface TopState {
  readonly host: Host;
  readonly list: 'host' | 'services' | 'nodes';
  /** Known while one of its lists is shown. */
  readonly cluster: Cluster | undefined;
  /** Wall time since when the agent does not answer, ms, and whether it refuses instead. */
  readonly lost: { readonly sinceMs: number; readonly isRefusal: boolean } | undefined;
  /** Key of the selected line; the first one when it is nowhere. */
  readonly selected: string;
  /** Place that the selected line had, for when it goes. */
  readonly place: number;
  /** What stands beside the list. */
  readonly aside: 'why' | 'log' | 'keys';
  /** Whether that has the whole screen, and how many of its lines are above. */
  readonly isOpen: boolean;
  readonly above: number;
  /** Words that lines have to contain. */
  readonly filter: string;
  readonly isTyping: boolean;
  /** Answer to the last key, until the next. */
  readonly note: string;
}

export type Deed = { readonly what: 'quit' } | { readonly what: 'copy'; readonly text: string };

/** Rows that the page keys go. */
const pageRows = 10;

export function firstState(host: Host): TopState {
  return {
    host,
    list: 'host',
    cluster: undefined,
    lost: undefined,
    selected: '',
    place: 0,
    aside: 'why',
    isOpen: false,
    above: 0,
    filter: '',
    isTyping: false,
    note: '',
  };
}

const nothing: Cluster = { services: [], nodes: [], trouble: [] };
/** Made once for each answer of the agent: a cluster may have ten thousand services. */
const listings: Readonly<Record<TopState['list'], WeakMap<object, Listing>>> = {
  host: new WeakMap(),
  services: new WeakMap(),
  nodes: new WeakMap(),
};

export function listingOf({ host, list, cluster = nothing }: TopState): Listing {
  const { datacenter, askedAt } = host;
  const source = list === 'host' ? host : cluster;
  const known = listings[list].get(source);
  if (known !== undefined) return known;
  const made =
    list === 'host'
      ? hostListing(host)
      : list === 'services'
        ? servicesListing(datacenter, cluster, askedAt)
        : nodesListing(datacenter, cluster);
  listings[list].set(source, made);
  return made;
}

/** Places of the entries that the filter leaves, and which of them is selected; -1 when there is none at all. */
export function shownOf(
  { filter, selected, place }: TopState,
  { entries }: Listing,
): { readonly places: readonly number[]; readonly at: number } {
  const words = filter
    .toLowerCase()
    .split(' ')
    .filter((word) => word !== '');
  const places = [...entries.keys()].filter((at) => words.every((word) => entries[at]!.words.includes(word)));
  const found = places.findIndex((at) => entries[at]!.key === selected);
  return { places, at: found === -1 ? Math.min(place, places.length - 1) : found };
}

/** The selection stays with its line, wherever the news puts it. */
export function withHost(state: TopState, host: Host): TopState {
  return selecting({ ...state, host, lost: undefined }, 0);
}

/** @param cluster undefined when the agent has no such lists */
export function withCluster(state: TopState, cluster: Cluster | undefined): TopState {
  if (cluster !== undefined) return selecting({ ...state, cluster }, 0);
  return { ...listed(state, 'host'), note: 'This agent has no lists of its cluster' };
}

/** Selects the line that is so many further down. */
function selecting(state: TopState, by: number): TopState {
  const listing = listingOf(state);
  const { places, at } = shownOf(state, listing);
  const place = Math.max(0, Math.min(at + by, places.length - 1));
  return { ...state, place, selected: listing.entries[places[place] ?? -1]?.key ?? '' };
}

export function press(before: TopState, key: string): { readonly state: TopState; readonly deed?: Deed } {
  const state = { ...before, note: '' };
  if (key === 'interrupt') return { state, deed: { what: 'quit' } };
  if (state.isTyping) return { state: selecting(typed(state, key), 0) };
  switch (key) {
    case 'q':
      return { state, deed: { what: 'quit' } };
    case 'j':
    case 'down':
      return { state: moved(state, 1) };
    case 'k':
    case 'up':
      return { state: moved(state, -1) };
    case 'page down':
    case ' ':
      return { state: moved(state, pageRows) };
    case 'page up':
      return { state: moved(state, -pageRows) };
    case 'home':
      return { state: moved(state, -Infinity) };
    case 'end':
      return { state: moved(state, Infinity) };
    case 'enter':
      return { state: { ...state, isOpen: !state.isOpen, above: 0 } };
    case 'esc':
      if (state.isOpen) return { state: { ...state, isOpen: false, above: 0 } };
      if (state.aside !== 'why') return { state: { ...state, aside: 'why' } };
      return { state: state.filter === '' ? listed(state, 'host') : selecting({ ...state, filter: '' }, 0) };
    case 's':
      return { state: listed(state, state.list === 'services' ? 'host' : 'services') };
    case 'n':
      return { state: listed(state, state.list === 'nodes' ? 'host' : 'nodes') };
    case 'l':
      return { state: { ...state, aside: state.aside === 'log' ? 'why' : 'log', above: 0 } };
    case '?':
      return { state: { ...state, aside: state.aside === 'keys' ? 'why' : 'keys', above: 0 } };
    case '/':
      return { state: { ...state, isOpen: false, isTyping: true } };
    case 'd':
    case 'c':
    case 'e':
      return copied(state, key);
    default:
      return { state };
  }
}

function typed(state: TopState, key: string): TopState {
  if (key === 'enter') return { ...state, isTyping: false };
  if (key === 'esc') return { ...state, isTyping: false, filter: '' };
  if (key === 'backspace') return { ...state, filter: Array.from(state.filter).slice(0, -1).join('') };
  // One character, and none that means something to the terminal.
  return Array.from(key).length === 1 && key === printable(key) ? { ...state, filter: state.filter + key } : state;
}

function moved(state: TopState, by: number): TopState {
  // The screen knows how far down there is something.
  return state.isOpen ? { ...state, above: Math.max(0, state.above + by) } : selecting(state, by);
}

function listed(state: TopState, list: TopState['list']): TopState {
  if (list === state.list) return state;
  const shown = { ...state, list, selected: '', place: 0, filter: '', isOpen: false, above: 0 };
  return selecting({ ...shown, aside: 'why' }, 0);
}

function copied(state: TopState, key: 'd' | 'c' | 'e'): { readonly state: TopState; readonly deed?: Deed } {
  const listing = listingOf(state);
  const { places, at } = shownOf(state, listing);
  const entry = listing.entries[places[at] ?? -1];
  if (entry === undefined) return { state };
  const { service, setting } = entry;
  const { askedAt } = state.host;
  const say = (note: string) => ({ state: { ...state, note } });
  if (key === 'e' && setting === undefined) return say('There is nothing to set here');
  if (key !== 'e' && service === undefined) return say('It is no registered service, so there is nothing to ask');
  const text = key === 'e' ? setting : key === 'd' ? digLine(service!, askedAt) : curlLine(service!, askedAt);
  if (text === undefined) return say(`DNS cannot be asked for ${service}`);
  const safe = text.split('\n').map(printable).join('\n');
  return { ...say(`Copied: ${safe.replaceAll(/\n */g, ' ')}`), deed: { what: 'copy', text: safe } };
}
