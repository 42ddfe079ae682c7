/** Keeps the agent's rule in DOCKER-USER, in the backend of iptables that has Docker's rules. */
import type { Clock } from '../../interfaces/index.ts';
import type { HostPrograms, ProgramError } from '../host-programs.ts';
import { acceptMark } from '../table/ruleset.ts';
import { type ForwardChain, Iptables } from './iptables.ts';

/** Other programs may use the same label or mark, so both rules also require a translation. */
const labelRule = '-m conntrack --ctstate DNAT -m connlabel --label 126 -j ACCEPT';
/** The rule for kernels without the label match. Version 0.3.0 wrote it on all hosts. */
const markRule = `-m conntrack --ctstate DNAT -m mark --mark ${acceptMark}/${acceptMark} -j ACCEPT`;
/** Docker uses one of the two backends of iptables. Some hosts install only one, without a suffix. */
const programNames = ['iptables-nft', 'iptables-legacy', 'iptables'];
/** How often FORWARD is read while the rule is in place, in ms. Most changes of a firewall also remove the rule. */
const forwardIntervalMs = 10_000;

export interface AcceptRuleOptions {
  readonly programs: HostPrograms;
  readonly readFile: (path: string) => Promise<string | undefined>;
  readonly clock: Clock;
}

interface Backend {
  readonly iptables: Iptables;
  readonly forward: ForwardChain;
}

export class AcceptRule {
  readonly #options: AcceptRuleOptions;
  /** The backend that had Docker's rules at the last check, and the time at which its chain FORWARD was read. */
  #known: (Backend & { readonly readAtMs: number }) | undefined;
  #hasSeenNftBackend = false;
  #rule = labelRule;

  constructor(options: AcceptRuleOptions) {
    this.#options = options;
  }

  /** Whether the rule accepts only packets with the mark. */
  get needsMark(): boolean {
    return this.#rule === markRule;
  }

  /** Adds the rule if FORWARD leads to DOCKER-USER, and returns what FORWARD does. @throws ProgramError */
  async maintain(): Promise<ForwardChain> {
    const known = this.#known;
    if (known !== undefined && this.#options.clock.monotonicMs() - known.readAtMs < forwardIntervalMs) {
      const rules = await known.iptables.userRules().catch(() => []);
      if (reachableOf(rules).at(-1) === this.#rule) return known.forward;
    }
    // A concurrent change of Docker can make one attempt fail.
    return await this.#repair().catch(() => this.#repair());
  }

  async #repair(): Promise<ForwardChain> {
    this.#known = undefined;
    const { iptables, forward } = await this.#findBackend();
    if (!forward.hasUserChain) return forward;
    await this.#addRule(iptables);
    if (forward.hasDockerRules) this.#known = { iptables, forward, readAtMs: this.#options.clock.monotonicMs() };
    return forward;
  }

  /** Returns the backend with Docker's rules. Without one, it returns the backend that affects forwarded packets. */
  async #findBackend(): Promise<Backend> {
    const backends: Backend[] = [];
    const errors: ProgramError[] = [];
    for (const program of programNames) {
      if (program === 'iptables-legacy' && !(await this.#mayHaveLegacyTable())) continue;
      if (program === 'iptables' && backends.length > 0) continue;
      const iptables = new Iptables(this.#options.programs, program);
      const forward = await iptables.readForwardChain().catch((error: ProgramError) => void errors.push(error));
      if (forward === undefined) continue;
      if (forward.hasDockerRules) {
        this.#hasSeenNftBackend = program === 'iptables-nft';
        return { iptables, forward };
      }
      backends.push({ iptables, forward });
    }
    // A backend that cannot be read may be the one that Docker uses.
    const failure = errors.find(({ isMissing }) => !isMissing);
    if (failure !== undefined || backends.length === 0) throw failure ?? errors[0]!;
    return (
      backends.find(({ forward }) => forward.hasUserChain) ??
      backends.find(({ forward }) => forward.dropsByDefault) ??
      backends[0]!
    );
  }

  /**
   * Reading the legacy table creates it, after which the host's iptables always prints a warning. Only root may list the
   * existing tables, so the loaded modules decide, unless the kernel has them built in.
   */
  async #mayHaveLegacyTable(): Promise<boolean> {
    const modules = (await this.#options.readFile('/proc/modules')) ?? '';
    return /^x_tables /m.test(modules) ? /^iptable_filter /m.test(modules) : !this.#hasSeenNftBackend;
  }

  /** The rule comes after those of the user. The new copy is added first, so that no packet meets a chain without one. */
  async #addRule(iptables: Iptables): Promise<void> {
    const rules = reachableOf(await iptables.userRules());
    if (rules.at(-1) === this.#rule) return;
    const insert = (rule: string): Promise<string> => iptables.insert(rule, rules.length).then(() => rule);
    // Only a repeated failure shows that the kernel lacks the label match.
    this.#rule = await insert(labelRule)
      .catch(() => insert(labelRule))
      .catch(() => insert(markRule));
    for (const rule of rules.filter(isOwnRule)) await iptables.delete(rule);
  }
}

/** Removes the agent's rules, if there are any. @throws ProgramError */
export async function removeAcceptRules(programs: HostPrograms): Promise<void> {
  for (const program of programNames) {
    const iptables = new Iptables(programs, program);
    const rules = await iptables.userRules().catch(() => undefined);
    if (rules === undefined) continue;
    for (const rule of rules.filter(isOwnRule)) await iptables.delete(rule);
    if ((await iptables.readForwardChain()).hasDockerRules) return;
  }
}

const isOwnRule = (rule: string): boolean => rule === labelRule || rule === markRule;

/** Older versions of Docker end the chain with RETURN. */
function reachableOf(rules: readonly string[]): readonly string[] {
  const returnAt = rules.indexOf('-j RETURN');
  return returnAt < 0 ? rules : rules.slice(0, returnAt);
}
