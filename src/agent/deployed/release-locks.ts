/** Tells from the locks of `portolan deploy` which projects are being deployed. */
import type { Clock } from '../../base/interfaces/index.ts';
import { withTimeout } from '../../base/lib/index.ts';
import { deploymentLockKind, deploymentLockName, type NamedCaller } from '../../base/model/index.ts';

/** The time limit for reading the locks, in ms. It is short, because `ps` must stay useful while the servers are down. */
const readTimeoutMs = 1_000;
/** A lock that has not been renewed for this long belongs to a command that has died, in ms. The script renews it every 10 s. */
const expiryMs = 60_000;

interface ReleaseLocksOptions {
  readonly caller: NamedCaller;
  readonly datacenter: string;
  /** Returns a token that may read all services. */
  readonly token: () => string;
  readonly clock: Clock;
}

export class ReleaseLocks {
  readonly #options: ReleaseLocksOptions;
  /** The version of each entry by its name, and the monotonic time at which that version was first read. */
  #entries = new Map<string, { readonly version: number; readonly seenMs: number }>();

  constructor(options: ReleaseLocksOptions) {
    this.#options = options;
  }

  isHeld(project: string): boolean {
    const { datacenter, clock } = this.#options;
    const entry = this.#entries.get(deploymentLockName(project, datacenter));
    return entry !== undefined && clock.monotonicMs() - entry.seenMs < expiryMs;
  }

  /** If the servers do not respond, the known locks last until they expire. */
  async refresh(): Promise<void> {
    const { caller, datacenter, token, clock } = this.#options;
    const request = { Datacenter: datacenter, Kind: deploymentLockKind, AllowStale: true, Token: token() };
    const timeoutError = (): Error => new Error('the servers do not respond');
    const reply = await withTimeout(clock, readTimeoutMs, timeoutError, undefined, (signal) =>
      caller.call('ConfigEntry.List', request, signal),
    ).catch(() => undefined);
    if (reply === undefined) return;
    this.#entries = new Map(
      reply.Entries.map(({ Name, ModifyIndex: version }) => {
        const known = this.#entries.get(Name);
        return [Name, known?.version === version ? known : { version, seenMs: clock.monotonicMs() }];
      }),
    );
  }
}
