/** The row models, wording and snippets that the CLI and the web UI share. */
export { type AskedAt, curlLine, digLine } from './query-snippets.ts';
export { datacenterLines, datacentersInWords } from './datacenter-rows.ts';
export { happened, justBefore } from './event-text.ts';
export { countStates, gist, type HostLine, type HostView, hostView, sentenceOf } from './host-rows.ts';
export { capital, clockOf, count, hostPort, some, span } from './format.ts';
export { applyLine, shell, snippetOf } from './label-snippets.ts';
export type { State } from './health-states.ts';
export { checksByService } from './host-rows.ts';
export { byTrouble, stateOf, worstOf } from './health-states.ts';
export { bytes, portText } from './format.ts';
