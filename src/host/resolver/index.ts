export { hostLookup, resolveHost } from './host-lookup.ts';
