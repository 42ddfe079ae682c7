/** Gossip-based membership: memberlist, Serf on top of it, and Consul's tags and events. */
export { consulEventKind, newLeaderEvent } from './consul-events.ts';
export { validateLanMember, validateLanMerge, validateWanMerge } from './consul-merge-validation.ts';
export * from './consul-tags.ts';
export * from './memberlist/index.ts';
export * from './serf/index.ts';
export { replaySnapshot, type SnapshotState } from './serf/snapshot.ts';
