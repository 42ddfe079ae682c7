/** Gives this host's callers the tag for each name whose private instances share a network with them. */
import type { HostSnapshot } from '../../host-model/index.ts';
import { hostNetwork, isInterfaceName } from '../../../base/model/index.ts';
import { type Element, keyOf, type NumberOf } from '../table/elements.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import type { PrivateAccess, Target } from '../table/routes.ts';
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
  /** The names that have a private instance, by virtual address. */
  readonly #names = new Map<string, PrivateAccess>();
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

  /** @param access is undefined if the name has no private instance. */
  setName(address: string, access: PrivateAccess | undefined): void {
    if (access !== undefined) this.#names.set(address, access);
    else if (!this.#names.delete(address)) return;
    this.#write(address);
  }

  /** Must also be called when the keys or the parts of the table have changed. */
  setCallers(bridges: HostSnapshot['bridges'], callers: readonly Caller[]): void {
    const inputs = [bridges, callers, this.#options.gossipKeys.all, this.#kernel.has('retries')];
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
    this.#set("the tag of this host's programs", () => [
      { set: 'host_tag', key: 'tcp', value: this.#tagOf(hostNetwork) },
    ]);
    for (const address of this.#names.keys()) this.#write(address);
  }

  #write(address: string): void {
    const { networks: admitted = [], rings = [] } = this.#names.get(address) ?? {};
    const elements = this.#grantees.flatMap(({ set, key, networks }): Element | [] => {
      const shared = admitted.find((network) => networks.includes(network));
      return shared === undefined ? [] : { set, key: `${key} . ${address}`, value: this.#tagOf(shared) };
    });
    // Only the rules for retries can follow a ring.
    const followed = this.#kernel.has('retries') ? rings : [];
    this.#set(`the callers of ${address}`, (numberOf) => [
      ...elements,
      ...followed.flatMap((ring) => this.#unsuitableOf(ring, admitted, numberOf)),
    ]);
  }

  /** Lists the targets that would refuse a caller whom another target of the ring admits. Usually there are none. */
  #unsuitableOf(ring: readonly Target[], networks: readonly string[], numberOf: NumberOf): readonly Element[] {
    return [undefined, ...networks].flatMap((network) => {
      const refusing = ring.filter(({ privateTo }) => privateTo !== undefined && !privateTo.includes(network ?? ''));
      if (refusing.length === 0 || refusing.length === ring.length) return [];
      const tag = network === undefined ? '0' : this.#tagOf(network);
      return refusing.map((target): Element => ({ set: 'unsuitable', key: `${numberOf(keyOf(target))} . ${tag}` }));
    });
  }

  #set(owner: string, elementsOf: (numberOf: NumberOf) => readonly Element[]): void {
    this.#kernel.set(owner, elementsOf);
    this.revision = Math.max(this.revision, this.#kernel.revisionOf(owner));
  }

  #tagOf(network: string): string {
    return String(tagsOf(this.#options, network)[0]);
  }
}
