/** The implementation of `top`: pure state and rendering functions, and the queries that supply their data. */
export { followCluster, followHost } from './live-data.ts';
export { keysOf } from './key-codes.ts';
export { Painter, toClipboard } from './screen-diff.ts';
export { drawScreen, type ScreenOptions, scrolled } from './screen.ts';
export { firstState, press, type TopState, withCluster, withHost } from './state.ts';
