/**
 * Stands in for nft, iptables and bridge. It keeps the elements of the table as strictly as the kernel does, and follows a
 * connection through them. test/engine/calls-by-name/table.test.ts compares such predictions with the real kernel.
 */
import type { LoopbackProbe, ProcessResult, ProcessRunner } from '../../../src/base/interfaces/index.ts';
import { FakeIp } from './fake-ip.ts';

type Sets = Map<string, Map<string, string>>;

export class FakeKernel implements ProcessRunner {
  /** The batches that were applied to the table. */
  readonly batches: string[] = [];
  /** Every program that was started. */
  readonly commands: string[] = [];
  readonly ip = new FakeIp();
  sets: Sets | undefined;
  ruleset = '';
  bridgeTable = '';
  /** The rules of DOCKER-USER by backend. A backend without an entry has no such chain. */
  dockerUser: Record<string, string[]> = { 'iptables-nft': ['-j RETURN'] };
  /** The chain FORWARD by backend. By default, it has Docker's rules in each backend that has DOCKER-USER. */
  forward: Record<string, string[]> = {};
  /** Returns how iptables fails for a command, if it does. */
  rejectIptables: (command: string) => Partial<ProcessResult> | string | undefined = () => undefined;
  /** The bridge port of each hardware address. */
  fdb: Record<string, string> = {};
  /** The bridge of each port, unless it is docker0. */
  masters: Record<string, string> = {};
  /** Is called after each change of either table. */
  onWrite: () => void = () => undefined;
  /** Returns how nft fails for a batch, if it does. */
  reject: (batch: string) => Partial<ProcessResult> | string | undefined = () => undefined;
  /** Whether a set is listed without elements if the same run lists a chain, as by nft 1.1. */
  omitsElementsBesideChain = false;
  /** Whether another firewall drops all datagrams on the loopback interface. */
  dropsLoopback = false;
  /** Recorded output of nft by its arguments. It is used while there is no table. */
  recorded: Record<string, string> = {};
  /** The packets or remaining seconds of elements, by set and key. */
  readonly annotations = new Map<string, { counter?: { packets: number }; expires?: number }>();

  async run(argv: readonly string[], { input }: { input?: Uint8Array }): Promise<ProcessResult> {
    const [program = '', ...args] = argv[0] === '/bin/sh' ? argv.slice(4) : argv;
    this.commands.push([program, ...args].join(' '));
    const result = { exitCode: 0, signal: null, outputBytesTotal: 0, timedOut: false };
    const batch = input === undefined ? undefined : Buffer.from(input).toString();
    // Several versions of nft cannot read the socket that Node.js provides.
    const nftFailure =
      batch === undefined || program !== 'nft'
        ? undefined
        : argv[0] === 'nft'
          ? 'Not a regular file'
          : this.reject(batch);
    const failure = program.startsWith('iptables') ? this.rejectIptables(this.commands.at(-1)!) : nftFailure;
    if (typeof failure === 'object') return { ...result, output: new Uint8Array(), ...failure };
    try {
      if (failure !== undefined) throw new Error(failure);
      if (program === 'ip') return { ...result, output: Buffer.from(this.ip.run(args, batch)) };
      if (program === 'nft') return { ...result, output: Buffer.from(this.#nft(args, batch)) };
      return { ...result, output: Buffer.from(program === 'bridge' ? this.#bridge() : this.#iptables(program, args)) };
    } catch (error) {
      return { ...result, exitCode: 1, output: Buffer.from((error as Error).message) };
    }
  }

  /** Follows the two rules for the sentinel. */
  readonly loopbackProbe: LoopbackProbe = {
    send: async (address, sizes) => {
      const hasRules = this.ruleset !== '' && this.keys('sentinel').includes(address);
      const isQuiet = this.keys('attempted').length + this.keys('refused').length === 0;
      const isDropped = (size: number) => this.dropsLoopback || (hasRules && (size === 1 || (size === 2 && isQuiet)));
      return sizes.map((size) => (isDropped(size) ? 'dropped' : 'sent'));
    },
  };

  keys(set: string): string[] {
    return [...(this.sets?.get(set)?.keys() ?? [])].sort();
  }

  /** Returns the number of slots of each target to which a connection may go. */
  targets(address: string | undefined, port = 1): Record<string, number> {
    const isByPort = this.keys('ports').includes(`${address} . ${port}`);
    const [map, prefix] = isByPort ? ['by_port', `${address} . ${port}`] : ['any_port', address];
    const slots: Record<string, number> = {};
    if (!this.keys('names').includes(address!)) return slots;
    for (let slot = 0; this.sets!.get(map)!.has(`${prefix} . ${slot}`); slot++) {
      const target = this.targetOf(this.sets!.get(map)!.get(`${prefix} . ${slot}`))!;
      slots[target] = (slots[target] ?? 0) + 1;
    }
    return slots;
  }

  targetOf(number: string | undefined): string | undefined {
    return this.sets!.get('targets')!.get(number!)?.replace(' . ', ':');
  }

  /** Returns the container to which a cluster port leads. */
  clusterPort(port: number): string | undefined {
    return this.targetOf(this.sets!.get('cluster_ports')!.get(String(port)));
  }

  /** Returns the bridge port from which each guarded address may reply. */
  bridgePorts(): Record<string, string> {
    return Object.fromEntries([...this.bridgeTable.matchAll(/([\d.]+) \. "(\w+)"/g)].map((match) => match.slice(1)));
  }

  /** Returns the targets that a connection tries in turn, starting with one of them. */
  ring(address: string | undefined, first: string): string[] {
    const ring = [this.numberOf(first)];
    for (;;) {
      const key = `${address} . ${ring.at(-1)}`;
      const next = this.sets!.get('successors')!.get(key);
      if (next === undefined || ring.includes(next) || !this.keys('replicated').includes(key)) break;
      ring.push(next);
    }
    return ring.map((number) => this.targetOf(number)!);
  }

  numberOf(target: string): string {
    return this.sets!.get('numbers')!.get(target.replace(':', ' . '))!;
  }

  /** Adds an element as the rules do. */
  observe(set: string, key: string, expires = 30): void {
    this.sets!.get(set)!.set(key, '');
    this.annotations.set(`${set} ${key}`, { expires });
  }

  #nft(args: readonly string[], batch: string | undefined): string {
    if (batch !== undefined) return this.#load(batch, args.includes('-c'));
    if (args.includes('bridge portolan')) {
      if (this.bridgeTable === '') throw new Error('Error: No such file or directory');
      const elem = Object.entries(this.bridgePorts()).map((concat) => ({ concat }));
      return JSON.stringify({ nftables: [{ set: { elem } }] });
    }
    const recorded = this.recorded[args.join(' ')];
    if (this.sets === undefined && recorded !== undefined) return recorded;
    if (this.sets === undefined) throw new Error('Error: No such file or directory');
    if (args[0] !== '-j') {
      const revision = Number(this.keys('revision')[0]).toString(16).padStart(8, '0');
      const listsChain = args[0]!.includes('list chain');
      const rules = listsChain && this.ruleset !== '' ? 'reject' : '';
      return listsChain && this.omitsElementsBesideChain ? rules : `${rules} elements = { 0x${revision} }`;
    }
    const [, , kind = '', , name = ''] = args;
    const valueOf = (text: string) => (text.includes(' . ') ? { concat: text.split(' . ') } : text.replaceAll('"', ''));
    const elem = [...this.sets.get(name)!].map(([key, value]) => {
      if (kind === 'map') return [valueOf(key), valueOf(value)];
      return { elem: { val: valueOf(key), ...this.annotations.get(`${name} ${key}`) } };
    });
    return JSON.stringify({ nftables: [{ metainfo: {} }, { [kind]: { elem } }] });
  }

  #load(batch: string, isCheck: boolean): string {
    if (!batch.endsWith('\nlist set ip portolan revision\n'))
      throw new Error('nft would read the sets of other tables');
    if (batch.startsWith('add table bridge')) {
      this.bridgeTable = /^table bridge[^]*^\}/m.exec(batch)?.[0] ?? '';
      this.onWrite();
      return '';
    }
    const ruleset = /^table ip portolan \{[^]*^\}/m.exec(batch)?.[0];
    const declared = [...batch.matchAll(/^(?: {2}|add )(?:set|map) (?:ip portolan )?(\w+)/gm)].map(([, name]) => name!);
    const sets: Sets = new Map(
      ruleset === undefined
        ? [...(this.sets ?? [])].map(([name, elements]) => [name, new Map(elements)])
        : declared.map((name) => [name, new Map()]),
    );
    for (const [, verb, name = '', list = ''] of batch.matchAll(
      /^(\w+) (?:element|set) ip portolan (\w+)(?: \{ (?!typeof)(.*) \})?$/gm,
    )) {
      if (verb === 'list') continue;
      const elements = sets.get(name);
      if (elements === undefined || !declared.includes(name)) throw new Error(`Error: no set ${name}`);
      if (verb === 'flush') elements.clear();
      for (const element of list === '' ? [] : list.split(', ')) {
        const [key = '', value = ''] = element.replace(/ (timeout|counter) .*/, '').split(' : ');
        if (verb === 'delete' && !elements.delete(key)) throw new Error(`Error: no element ${key}`);
        if (verb === 'add' && (elements.get(key) ?? value) !== value) throw new Error(`Error: ${key} exists`);
        if (verb === 'add') elements.set(key, value);
      }
    }
    if (isCheck) return '';
    this.sets = sets;
    this.ruleset = ruleset ?? this.ruleset;
    this.batches.push(batch);
    this.onWrite();
    return '';
  }

  #iptables(backend: string, [, verb, chain, ...rest]: readonly string[]): string {
    const rules = this.dockerUser[backend];
    const dockerRules = rules === undefined ? [] : ['-A FORWARD -j DOCKER-USER', '-A FORWARD -j DOCKER-FORWARD'];
    if (chain === 'FORWARD') {
      if (verb === '-S') return (this.forward[backend] ?? dockerRules).join('\n');
      const lines = (this.forward[backend] ??= dockerRules);
      if (verb === '-I') lines.splice(Number(rest[0]) - 1, 0, `-A FORWARD ${rest.slice(1).join(' ')}`);
      else if (!lines.includes(`-A FORWARD ${rest.join(' ')}`)) throw new Error('iptables: Bad rule.');
      else lines.splice(lines.indexOf(`-A FORWARD ${rest.join(' ')}`), 1);
      return '';
    }
    if (rules === undefined) throw new Error('iptables: No chain/target/match by that name.');
    if (verb === '-I') rules.splice(Number(rest[0]) - 1, 0, rest.slice(1).join(' '));
    if (verb === '-D') rules.splice(rules.indexOf(rest.join(' ')), 1);
    return [
      '-N DOCKER-USER',
      ...rules.map((rule) => `-A DOCKER-USER ${rule.replace(/--label (\d+)/, '--label "$1"')}`),
    ].join('\n');
  }

  #bridge(): string {
    return JSON.stringify(
      Object.entries(this.fdb).map(([mac, ifname]) => ({ mac, ifname, master: this.masters[ifname] ?? 'docker0' })),
    );
  }
}
