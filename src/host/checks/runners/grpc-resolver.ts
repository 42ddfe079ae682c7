/** Gives resolved addresses to the gRPC library. It accepts no lookup function, and its own lists have one IP family. */
import type { experimental } from '@grpc/grpc-js';

const scheme = 'resolved';

/** Returns a target for which the library tries these IP addresses, with overlapping attempts. */
export function resolvedTarget(library: typeof experimental, addresses: readonly string[], port: number): string {
  library.registerResolver(scheme, AddressListResolver);
  return `${scheme}:${[port, ...addresses].join(',')}`;
}

class AddressListResolver implements experimental.Resolver {
  readonly #endpoints: experimental.Endpoint[];
  readonly #listener: experimental.ResolverListener;
  #report: NodeJS.Immediate | undefined;

  constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener) {
    const [port, ...hosts] = target.path.split(',');
    this.#endpoints = hosts.map((host) => ({ addresses: [{ host, port: Number(port) }] }));
    this.#listener = listener;
  }

  /** The check sets its own authority and TLS server name, so this one is never sent. */
  static getDefaultAuthority(): string {
    return 'localhost';
  }

  updateResolution(): void {
    // The library forbids a synchronous result.
    this.#report ??= setImmediate(() => this.#listener({ ok: true, value: this.#endpoints }, {}, null, ''));
  }

  destroy(): void {
    clearImmediate(this.#report);
  }
}
