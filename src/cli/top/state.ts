/**
 * The state of `top` and its key handling. The functions are pure and map a state and a key to a new state and an
 * optional action.
 */
import { curlLine, digLine } from '../../views/index.ts';
import { type Host, printable } from '../host-view/index.ts';
import { type Cluster, hostListing, type Listing, nodesListing, servicesListing } from './table-rows.ts';

export interface TopState {
  readonly host: Host;
  readonly list: 'host' | 'services' | 'nodes';
  /** The cluster data, which is fetched while the services or nodes list is shown. */
  readonly cluster: Cluster | undefined;
  /** Set while requests fail, with the wall-clock time of the first failure in ms and whether access was denied. */
  readonly lost: { readonly sinceMs: number; readonly isRefusal: boolean } | undefined;
  /** The key of the selected row. If no row has it, the selection falls back to the previous position. */
  readonly selected: string;
  /** The position of the selected row, which is used if that row disappears. */
  readonly place: number;
  /** The content of the details pane. */
  readonly aside: 'why' | 'log' | 'keys';
  /** Whether the details pane fills the screen. The next field is its scroll offset in lines. */
  readonly isOpen: boolean;
  readonly above: number;
  /** The words that a row must contain to be shown. */
  readonly filter: string;
  readonly isTyping: boolean;
  /** A message about the last key press, which is shown until the next one. */
  readonly note: string;
}

export type Deed = { readonly what: 'quit' } | { readonly what: 'copy'; readonly text: string };

/** The number of rows that Page Up and Page Down move. */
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
/** Listings are cached for each agent response, because a cluster may have 10,000 services. */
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

/**
 * Returns the indexes of the entries that match the filter, and the position of the selection among them (-1 if none
 * matches).
 */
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

/** Replaces the host data. The selection follows its row if the row moves. */
export function withHost(state: TopState, host: Host): TopState {
  return selecting({ ...state, host, lost: undefined }, 0);
}

/** @param cluster Undefined if the agent lacks the summary endpoint. */
export function withCluster(state: TopState, cluster: Cluster | undefined): TopState {
  if (cluster !== undefined) return selecting({ ...state, cluster }, 0);
  return { ...listed(state, 'host'), note: 'This agent has no lists of its cluster' };
}

/** Moves the selection down by `by` rows. */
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
  // Only a single printable character is appended.
  return Array.from(key).length === 1 && key === printable(key) ? { ...state, filter: state.filter + key } : state;
}

function moved(state: TopState, by: number): TopState {
  // The screen limits the offset, because only it has the number of lines.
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
