/**
 * Defines the RPC error texts that callers react to, and recognizes them. Consul's protocol carries an error as text
 * only, and each forwarding server adds a prefix, so an error is recognized by a substring.
 */
import { messageOf } from '../lib/index.ts';

/** Returns whether a thrown value or a message contains one of the texts. */
export function failedWith(error: unknown, ...texts: readonly string[]): boolean {
  const message = messageOf(error);
  return texts.some((text) => message.includes(text));
}

/** Returns whether a server rejected the token or the request because of ACLs, which an operator has to fix. */
export function isAclDenial(error: unknown): boolean {
  return failedWith(error, permissionDeniedText, aclNotFound);
}

/** The token does not exist or has expired. */
export const aclNotFound = 'ACL not found';
export const permissionDeniedText = 'Permission denied';
export const aclDisabled = 'ACL support disabled';
export const noClusterLeader = 'No cluster leader';
/** No server of the requested datacenter is known from WAN gossip. */
export const noPathToDatacenter = 'No path to datacenter';
/** The server is too old for the method, whose name follows this text. */
export const methodNotFound = "rpc: can't find method";

/** The error when the agent knows no server of the datacenter from gossip. */
export const noKnownServers = 'No known Consul servers';
/** The mesh CA's `CSRMaxPerSecond` limit was exceeded. */
export const signingRateExceeded = 'Rate limit reached, try again later';
/** The client agent exceeded its `limits.rpc_rate` setting. */
export const rpcRateLimitExceeded = 'RPC rate limit exceeded';
/** A Consul 1.15+ server exceeded its `limits.request_limits`. Another server may accept the request. */
export const serverTooBusy = 'rate limit exceeded, try again later or against a different server';
/** The leader exceeded its `limits.request_limits`, and no other server can handle the request. */
export const leaderTooBusy = 'rate limit exceeded for operation that can only be performed by the leader';
/** The leader has reached its memory budget and refuses writes that add data. The details follow this text. */
export const leaderOutOfMemory = 'the leader has no memory for more data';

/** Consul's error for a CA configuration whose `State` differs from the stored one. */
export const caStateIsReadOnly = 'Provider State is read-only. It must be omitted or identical to the current value';
