/** The implementation of `top`: pure state and rendering functions, and the queries that supply their data. */
export { watchCluster, watchHost } from './live-data.ts';
export { parseKeys } from './key-codes.ts';
export { ScreenDiffer, toClipboard } from './screen-diff.ts';
export { drawScreen, type ScreenOptions, clampScroll } from './screen.ts';
export { initialState, handleKey, type TopState, withCluster, withHost } from './state.ts';
