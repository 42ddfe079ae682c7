/** Stands in for `ip`, and routes an address through the policy rules. test/engine/calls-by-name/routing.test.ts uses the real kernel. */
import { cidrContains, parseCidr, parseIp } from '../../../src/base/lib/index.ts';

/** Pairs of a device and a network. */
type Table = readonly (readonly [string, string])[];

const lengthOf = (network: string): number => parseCidr(network)!.prefixLength;
const contains = (network: string, address: string): boolean => cidrContains(parseCidr(network)!, parseIp(address)!);

function longestMatch(table: Table, address: string): Table[number] | undefined {
  return table.filter(([, network]) => contains(network, address)).sort((a, b) => lengthOf(b[1]) - lengthOf(a[1]))[0];
}

export class FakeIp {
  mainTable: () => Table = () => [];
  /** A table of another program, whose rule applies before the agent's. */
  otherTable: Table = [];
  /** The agent's rules in their order, such as `10.8.0.0/24 unreachable`. */
  rules: string[] = [];
  /** The agent's interface. */
  link: { ifalias?: string } | undefined;
  sinkNetworks: string[] = [];
  /** The commands that the kernel refuses. */
  refused: RegExp | undefined;
  readonly changes: string[] = [];

  run(args: readonly string[], batch: string | undefined): string {
    const commands = batch?.trim().split('\n') ?? [args.filter((arg) => !arg.startsWith('-')).join(' ')];
    return commands.map((command) => this.#run(command)).join('\n');
  }

  /** Returns the device to which a packet is sent, or undefined if the address is unreachable. */
  deviceTo(address: string): string | undefined {
    return this.#routeTo(address)?.[0];
  }

  #routeTo(address: string): Table[number] | undefined {
    const other = longestMatch(this.otherTable, address);
    if (other !== undefined) return other;
    const main = longestMatch(this.mainTable(), address);
    for (const [network = '', action, table, , suppressed] of this.rules.map((rule) => rule.split(' '))) {
      if (!contains(network, address)) continue;
      if (action === 'unreachable') return undefined;
      if (table === 'main' && main !== undefined && lengthOf(main[1]) > Number(suppressed)) return main;
      if (table !== 'main' && this.sinkNetworks.includes(network)) return ['portolan0', network];
    }
    return main;
  }

  #run(command: string): string {
    if (this.refused?.test(command)) throw new Error('RTNETLINK answers: Operation not supported');
    const [object, verb, ...rest] = command.split(' ');
    if (verb === 'show') return JSON.stringify(this.#show(object!));
    if (verb === 'get') {
      const [dev, network] = this.#routeTo(rest[1]!) ?? [];
      const dst = network?.replace('0.0.0.0/0', 'default').replace('/32', '');
      return dev === undefined ? '' : JSON.stringify([{ dst, dev }]);
    }
    this.changes.push(command);
    if (object === 'rule') this.#changeRule(verb!, command.split(' to ')[1]!);
    else if (object === 'link') this.#changeLink(verb!, / alias (.*)/.exec(command)?.[1]);
    else
      this.sinkNetworks = [
        ...this.sinkNetworks.filter((each) => each !== rest[0]),
        ...(verb === 'delete' ? [] : [rest[0]!]),
      ];
    return '';
  }

  #show(object: string): readonly unknown[] {
    if (object === 'route') return this.sinkNetworks.map((dst) => ({ dst }));
    if (object === 'link' && this.link === undefined) throw new Error('Device "portolan0" does not exist.');
    if (object === 'link') return [this.link];
    return this.rules.map((rule) => {
      const [dst, length, , table, , suppressed] = rule.split(/[ /]/);
      return {
        dst,
        dstlen: Number(length),
        table,
        suppress_prefixlen: suppressed && Number(suppressed),
        protocol: '85',
      };
    });
  }

  #changeRule(verb: string, rule: string): void {
    if (this.rules.includes(rule) === (verb === 'add')) throw new Error(`cannot ${verb} the rule to ${rule}`);
    this.rules = verb === 'add' ? [...this.rules, rule] : this.rules.filter((each) => each !== rule);
  }

  #changeLink(verb: string, ifalias: string | undefined): void {
    if ((this.link !== undefined) === (verb === 'add')) throw new Error(`cannot ${verb} the interface`);
    this.link = verb === 'delete' ? undefined : { ...this.link, ...(ifalias !== undefined && { ifalias }) };
    if (verb === 'delete') this.sinkNetworks = [];
  }
}
