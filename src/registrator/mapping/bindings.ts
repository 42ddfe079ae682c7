/**
 * How a published port is reached on the host. An engine lists the IPv4 and the IPv6 half of one publish as two
 * bindings; here they are one.
 */
import { isIP } from 'node:net';
import type { PortBinding } from '../../interfaces/index.ts';
import { isLoopback, isUnspecified } from './ip.ts';

/** At least one family is there. */
export interface HostBinding {
  readonly ipv4?: { readonly address: string; readonly port: number };
  readonly ipv6?: { readonly address: string; readonly port: number };
}

/** Joins the IPv4 and IPv6 lines of one publish; lowest host port first. */
export function pairBindings(bindings: readonly PortBinding[]): HostBinding[] {
  const ipv4: { address: string; port: number }[] = [];
  const ipv6: { address: string; port: number }[] = [];
  for (const binding of bindings) {
    const port = Number(binding.HostPort ?? '');
    if (!Number.isInteger(port) || port <= 0) continue;
    // Podman writes "" for the wildcard.
    const address = binding.HostIp === undefined || binding.HostIp === '' ? '0.0.0.0' : binding.HostIp;
    const list = isIP(address) === 6 ? ipv6 : ipv4;
    if (!list.some((each) => each.address === address && each.port === port)) list.push({ address, port });
  }
  const byPort = (a: { address: string; port: number }, b: { address: string; port: number }): number =>
    a.port - b.port || (a.address < b.address ? -1 : 1);
  ipv4.sort(byPort);
  ipv6.sort(byPort);
  // Random host ports may differ between the families; then the halves belong together by their place in the list.
  const byPlace = ipv4.length === ipv6.length && [...ipv4, ...ipv6].every((each) => isUnspecified(each.address));
  const pairs: HostBinding[] = ipv4.map((four) => {
    const at = byPlace ? 0 : ipv6.findIndex((six) => six.port === four.port && sameKind(four.address, six.address));
    const six = at < 0 ? undefined : ipv6.splice(at, 1)[0];
    return six === undefined ? { ipv4: four } : { ipv4: four, ipv6: six };
  });
  pairs.push(...ipv6.map((six) => ({ ipv6: six })));
  return pairs.sort((a, b) => (a.ipv4 ?? a.ipv6!).port - (b.ipv4 ?? b.ipv6!).port);
}

/** A wildcard never pairs with a specific address, nor loopback with one that others reach. */
function sameKind(a: string, b: string): boolean {
  return isUnspecified(a) === isUnspecified(b) && isLoopback(a) === isLoopback(b);
}
