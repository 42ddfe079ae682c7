export { hostLookup, resolveHost } from './host-lookup.ts';
export { enlargeThreadPool } from './thread-pool.ts';
