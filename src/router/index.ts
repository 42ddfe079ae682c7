export { isServerFault } from './retry-policy.ts';
export { createRouter, type OpenQuery, type Router, type RouterOptions } from './router.ts';
export type { ClusterHealth } from './server-health.ts';
