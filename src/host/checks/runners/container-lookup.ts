/**
 * Resolves the host name of a container's check. The registrator has already examined a literal address, but with
 * `use_ip_from_label`, a label can also name a host whose DNS records the container's author controls.
 */
import type { LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { isLoopbackName, restrictedRangeOf } from '../../address/index.ts';
import { hostLookup } from '../../resolver/index.ts';

/**
 * Debian maps the host's own name to this address. It is allowed, because it does not reach the ports that listen on
 * 127.0.0.1 only.
 */
const debianHostAddress = '127.0.1.1';

/** Returns a resolver that omits link-local addresses, and loopback addresses unless they are allowed. */
export function containerLookup(allowsLoopback: boolean): LookupFunction {
  return (name, options, callback) => {
    // The registrator treats a name such as `localhost` like a literal loopback address.
    const isLoopbackAllowed = allowsLoopback || isLoopbackName(name.toLowerCase().replace(/\.$/, ''));
    const isAllowed = (address: string): boolean => {
      const range = restrictedRangeOf(address);
      return range === undefined || address === debianHostAddress || (range === 'loopback' && isLoopbackAllowed);
    };
    hostLookup(name, { ...options, all: true }, (error, found) => {
      if (error !== null) return callback(error, []);
      const addresses = found as LookupAddress[];
      const allowed = addresses.filter(({ address }) => isAllowed(address));
      const [first] = allowed;
      if (first === undefined) {
        const { address } = addresses[0]!;
        const kind = `the ${restrictedRangeOf(address)} address ${address}`;
        return callback(new Error(`${name} resolves to ${kind}, to which this container's check may not connect`), []);
      }
      return options.all === true ? callback(null, allowed) : callback(null, first.address, first.family);
    });
  };
}
