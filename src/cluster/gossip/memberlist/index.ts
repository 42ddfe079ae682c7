export { BroadcastQueue, type BroadcastQueueOptions } from './broadcast-queue.ts';
export { pushPullScaledMs, retransmitLimit, suspicionMinMs, suspicionRemainingMs } from './scaling-formulas.ts';
export { Keyring, KeyringError } from './keyring.ts';
export { createMemberlist } from './memberlist.ts';
export { afterWithStallGrace } from './stall-tolerant-timers.ts';
export { lanProfile, type MemberlistProfile, wanProfile } from './timing-profiles.ts';
export {
  type JoinResult,
  type Memberlist,
  type MemberlistDelegate,
  type MemberlistMember,
  type MemberlistOptions,
  metaBytesMax,
  nameBytesMax,
  type VersionRange,
} from './types.ts';
