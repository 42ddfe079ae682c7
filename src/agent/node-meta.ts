/**
 * Builds the node metadata from the configured entries and the built-in ones. Consul leaders of version 1.9 and later
 * write `consul-version` into each node's metadata for the web UI. With such servers the agent includes the entry too,
 * because anti-entropy would otherwise delete it from the catalog. With Consul 1.8 servers the agent omits it, as
 * Consul 1.8 agents do.
 */
import { isDeepStrictEqual } from 'node:util';
import { parseConsulServer } from '../cluster/gossip/index.ts';
import type { Member } from '../base/model/index.ts';

export class NodeMeta {
  readonly #configured: () => Readonly<Record<string, string>>;
  readonly #version: string;
  readonly #onChange: () => void;
  /**
   * Whether a Consul server of version 1.9 or later has been seen. The flag is never reset, so that the metadata does
   * not flap during a rolling replacement of the servers.
   */
  #hasNewerServers = false;
  #detected: Readonly<Record<string, string>> = {};

  constructor(options: {
    /** Returns the currently configured metadata. */
    readonly configured: () => Readonly<Record<string, string>>;
    /**
     * The version that this agent announces through gossip. The leader writes the same version to the node's metadata.
     */
    readonly version: string;
    readonly onChange: () => void;
  }) {
    this.#configured = options.configured;
    this.#version = options.version;
    this.#onChange = options.onChange;
  }

  get current(): Readonly<Record<string, string>> {
    return {
      ...this.#detected,
      ...this.#configured(),
      'consul-network-segment': '',
      ...(this.#hasNewerServers ? { 'consul-version': this.#version } : {}),
    };
  }

  /** Replaces the entries that the agent has found out about its host. A configured entry overrides them. */
  setDetected(meta: Readonly<Record<string, string>>): void {
    if (isDeepStrictEqual(meta, this.#detected)) return;
    this.#detected = meta;
    this.#onChange();
  }

  /** Called when LAN members have joined or changed. */
  membersChanged(members: readonly Member[]): void {
    if (this.#hasNewerServers || !members.some(isNewerServer)) return;
    this.#hasNewerServers = true;
    this.#onChange();
  }
}

/** Returns whether the member is a Consul server of version 1.9 or later. */
function isNewerServer(member: Member): boolean {
  const server = parseConsulServer(member);
  if (server === null || server.isPortolan) return false;
  const [major = 0, minor = 0] = server.build.split('.').map(Number);
  return major > 1 || (major === 1 && minor > 8);
}
