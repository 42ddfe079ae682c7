/** Gives this host's callers the tag for each name whose private instances share a network with them. */
import type { HostSnapshot } from '../../host-model/index.ts';
import { hostNetwork } from '../../lib/index.ts';
import { isInterfaceName } from '../../model/index.ts';
import type { Element } from '../table/elements.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import type { Caller } from './callers.ts';
import { groupOf, type TagOptions, tagsOf } from './tags.ts';

/** The key of a caller in one of the two maps of grants, and the caller's networks. */
interface Grantee {
  readonly set: 'network_grants' | 'container_grants';
  readonly key: string;
  readonly networks: readonly string[];
}

export class Grants {
  /** The revision of the table that has the current grants. */
  revision = 0;
  readonly #options: TagOptions;
  readonly #kernel: KernelTable;
  /** The networks of each name that has a private instance, by virtual address. */
  readonly #names = new Map<string, readonly string[]>();
  #grantees: readonly Grantee[] = [];
  #inputs: readonly unknown[] = [];

  constructor(options: TagOptions, kernel: KernelTable) {
    this.#options = options;
    this.#kernel = kernel;
  }

  /** Whether this host has resolved a name with a private instance. */
  get isUsed(): boolean {
    return this.#names.size > 0;
  }

  /** @param networks those of the name's private instances, the preferred one first. It is undefined without such instances. */
  setName(address: string, networks: readonly string[] | undefined): void {
    if (networks !== undefined) this.#names.set(address, networks);
    else if (!this.#names.delete(address)) return;
    this.#write(address);
  }

  /** Must also be called when the keys have changed. */
  setCallers(bridges: HostSnapshot['bridges'], callers: readonly Caller[]): void {
    const inputs = [bridges, callers, this.#options.gossipKeys.all];
    if (inputs.every((input, at) => input === this.#inputs[at])) return;
    this.#inputs = inputs;
    const groups = new Map(callers.map(({ networks }) => [groupOf(networks), networks]));
    this.#grantees = [
      ...bridges.flatMap(({ name, network }): Grantee | [] =>
        network !== undefined && isInterfaceName(name)
          ? { set: 'network_grants', key: `"${name}"`, networks: [network] }
          : [],
      ),
      ...[...groups].map(([group, networks]): Grantee => ({ set: 'container_grants', key: String(group), networks })),
    ];
    this.#set("the tag of this host's programs", [{ set: 'host_tag', key: 'tcp', value: this.#tagOf(hostNetwork) }]);
    for (const address of this.#names.keys()) this.#write(address);
  }

  #write(address: string): void {
    const admitted = this.#names.get(address) ?? [];
    const elements = this.#grantees.flatMap(({ set, key, networks }): Element | [] => {
      const shared = admitted.find((network) => networks.includes(network));
      return shared === undefined ? [] : { set, key: `${key} . ${address}`, value: this.#tagOf(shared) };
    });
    this.#set(`the callers of ${address}`, elements);
  }

  #set(owner: string, elements: readonly Element[]): void {
    this.#kernel.set(owner, () => elements);
    this.revision = Math.max(this.revision, this.#kernel.revisionOf(owner));
  }

  #tagOf(network: string): string {
    return String(tagsOf(this.#options, network)[0]);
  }
}
