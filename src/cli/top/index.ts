/** The live view of a host: pure state and screen, and what feeds them. */
export { followCluster, followHost } from './live-data.ts';
export { keysOf } from './key-codes.ts';
export { Painter, toClipboard } from './screen-diff.ts';
export { drawScreen, type ScreenOptions, scrolled } from './screen.ts';
export { firstState, press, type TopState, withCluster, withHost } from './state.ts';
