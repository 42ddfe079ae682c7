/** Door of the agent: run it, or ask whether it would start. */
export { type AgentIo, runAgent } from './composition-root.ts';
export { requireStartable } from './startup/preflight.ts';
