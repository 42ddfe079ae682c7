/** Parses protocol version bytes and checks that the members of a merge are compatible. */
import { isPresent } from '../member-table.ts';
import type { MemberlistMember, VersionRange } from '../types.ts';

/** The protocol versions of this implementation, which match memberlist 0.2 to 0.5. */
export const localProtocol: VersionRange = { min: 1, max: 5, current: 2 };

/**
 * The protocol version that introduced each feature. A feature is used if the peer's maximum version is at least this
 * value. The peer's current version is not compared, because it is always 2.
 */
export const featureVersion = { streamPing: 3, nack: 4, crc: 5 } as const;

/**
 * The number of version bytes on the wire: the min, max and current version of memberlist, then those of the delegate.
 */
export const versionBytesLength = 6;

/** Parses the memberlist and delegate version ranges from exactly {@link versionBytesLength} bytes. */
export function versionsOf(bytes: Uint8Array): { readonly protocol: VersionRange; readonly delegate: VersionRange } {
  const range = (at: number): VersionRange => ({ min: bytes[at]!, max: bytes[at + 1]!, current: bytes[at + 2]! });
  return { protocol: range(0), delegate: range(3) };
}

export function sameVersions(a: MemberlistMember, b: MemberlistMember): boolean {
  const same = (x: VersionRange, y: VersionRange): boolean =>
    x.min === y.min && x.max === y.max && x.current === y.current;
  return same(a.protocol, b.protocol) && same(a.delegate, b.delegate);
}

/** The version ranges that all members support. */
interface CommonVersions {
  protocolMin: number;
  protocolMax: number;
  delegateMin: number;
  delegateMax: number;
}

/**
 * Checks that two member lists have compatible protocol versions and can therefore merge. The live members determine
 * the range of versions that all of them support. Every listed member, even a dead one, must currently use a version in
 * that range.
 * @returns The incompatibility, or null.
 */
export function validateVersions(
  remote: readonly MemberlistMember[],
  local: Iterable<{ readonly member: MemberlistMember }>,
): string | null {
  const common: CommonVersions = { protocolMin: 0, protocolMax: 255, delegateMin: 0, delegateMax: 255 };
  for (const member of remote) if (member.state === 'alive') narrow(common, member);
  for (const { member } of local) if (isPresent(member)) narrow(common, member);
  for (const member of remote) {
    const problem = incompatibility(common, member);
    if (problem !== null) return problem;
  }
  for (const { member } of local) {
    const problem = incompatibility(common, member);
    if (problem !== null) return problem;
  }
  return null;
}

function narrow(common: CommonVersions, { protocol, delegate }: MemberlistMember): void {
  common.protocolMin = Math.max(common.protocolMin, protocol.min);
  common.protocolMax = Math.min(common.protocolMax, protocol.max);
  common.delegateMin = Math.max(common.delegateMin, delegate.min);
  common.delegateMax = Math.min(common.delegateMax, delegate.max);
}

function incompatibility(common: CommonVersions, { name, protocol, delegate }: MemberlistMember): string | null {
  if (protocol.current < common.protocolMin || protocol.current > common.protocolMax) {
    return (
      `Node '${name}' protocol version (${protocol.current}) is incompatible: ` +
      `[${common.protocolMin}, ${common.protocolMax}]`
    );
  }
  if (delegate.current < common.delegateMin || delegate.current > common.delegateMax) {
    return (
      `Node '${name}' delegate protocol version (${delegate.current}) is incompatible: ` +
      `[${common.delegateMin}, ${common.delegateMax}]`
    );
  }
  return null;
}
