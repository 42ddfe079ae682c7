/**
 * Keeps the agent's rule after the user's rules and before Docker's, in the backend of iptables that has Docker's rules.
 *
 * The rule is the last one of DOCKER-USER. A packet that the user's rules return from that chain never reaches it, so
 * such a host has a copy in FORWARD, directly after the jump to DOCKER-USER. The copy alone would not be enough, because
 * Docker moves its own rules before it. Docker then moves the jump to the top, so the copy never precedes the jump.
 */
import type { Clock } from '../../../base/interfaces/index.ts';
import type { HostPrograms, ProgramError } from '../host-programs.ts';
import { acceptMark } from '../table/ruleset.ts';
import { type ForwardChain, Iptables, userChainJump } from './iptables.ts';

/** Other programs may use the same label or mark, so both rules also require a translation. */
const labelRule = '-m conntrack --ctstate DNAT -m connlabel --label 126 -j ACCEPT';
/** The rule for hosts without the label match. */
const markRule = `-m conntrack --ctstate DNAT -m mark --mark ${acceptMark}/${acceptMark} -j ACCEPT`;
const ownRules = [labelRule, markRule];
/** Docker uses one of the two backends of iptables. Some hosts install only one, without a suffix. */
const programNames = ['iptables-nft', 'iptables-legacy', 'iptables'];
/** How often a host without calls reads FORWARD while it needs no copy, in ms. Most changes of a firewall also remove the rule. */
const quietForwardIntervalMs = 60_000;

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
  #mayUseLabel = true;
  #rule = labelRule;

  constructor(options: AcceptRuleOptions) {
    this.#options = options;
  }

  /** Whether the rule accepts only packets with the mark. */
  get needsMark(): boolean {
    return this.#rule === markRule;
  }

  /**
   * Adds the rule if FORWARD leads to DOCKER-USER, and returns what FORWARD does.
   * @param mayUseLabel is false if the rule must match the mark.
   * @param isQuiet whether no program has called a name lately.
   * @throws ProgramError
   */
  async maintain(mayUseLabel: boolean, isQuiet: boolean): Promise<ForwardChain> {
    if (mayUseLabel !== this.#mayUseLabel) {
      this.#mayUseLabel = mayUseLabel;
      this.#rule = mayUseLabel ? labelRule : markRule;
    }
    const forward = isQuiet ? await this.#verify().catch(() => undefined) : undefined;
    // A concurrent change of Docker can make one attempt fail.
    return forward ?? (await this.#repair().catch(() => this.#repair()));
  }

  /** Returns what FORWARD does, if the rules in the known backend need no change. */
  async #verify(): Promise<ForwardChain | undefined> {
    if (this.#known === undefined) return undefined;
    const { iptables, readAtMs } = this.#known;
    if (this.#options.clock.monotonicMs() - readAtMs >= quietForwardIntervalMs) return undefined;
    const userRules = reachableOf(await iptables.userRules());
    if (userRules.at(-1) !== this.#rule) return undefined;
    const needsCopy = userRules.some(returnsEarly);
    // Docker reorders FORWARD without a change of DOCKER-USER.
    const forward = needsCopy ? await iptables.readForwardChain() : this.#known.forward;
    const isComplete = forward.hasDockerRules && forward.hasUserChain;
    return isComplete && this.#isCopyCorrect(forward, needsCopy) ? forward : undefined;
  }

  async #repair(): Promise<ForwardChain> {
    this.#known = undefined;
    const { iptables, forward: before } = await this.#findBackend();
    const userRules = before.hasUserChain ? await this.#placeRule(iptables) : [];
    const forward = await this.#placeCopy(iptables, before, userRules.some(returnsEarly));
    if (forward.hasDockerRules && forward.hasUserChain) {
      this.#known = { iptables, forward, readAtMs: this.#options.clock.monotonicMs() };
    }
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
    const failure = errors.find(({ kind }) => kind !== 'missing');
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

  /**
   * Puts the rule at the end of DOCKER-USER. It is added before an earlier one is deleted, so that no packet meets a
   * chain without one.
   * @returns the reachable rules that the chain had before.
   */
  async #placeRule(iptables: Iptables): Promise<readonly string[]> {
    const all = await iptables.userRules();
    const rules = reachableOf(all);
    const isInPlace = rules.at(-1) === this.#rule;
    if (!isInPlace) {
      const insert = (rule: string): Promise<string> =>
        iptables.insert('DOCKER-USER', rule, rules.length).then(() => rule);
      const preferred = this.#mayUseLabel ? labelRule : markRule;
      // Only a repeated failure shows that the kernel lacks the label match.
      this.#rule = await insert(preferred)
        .catch(() => insert(preferred))
        .catch(() => insert(markRule));
    }
    const earlier = rules.slice(0, isInPlace ? -1 : undefined).filter((rule) => rule === this.#rule);
    await iptables.delete('DOCKER-USER', [...earlier, ...all.filter((rule) => this.#isOtherKind(rule))]);
    return rules;
  }

  /** Adds, moves or deletes the copy in FORWARD, and returns the resulting chain. */
  async #placeCopy(iptables: Iptables, forward: ForwardChain, needsCopy: boolean): Promise<ForwardChain> {
    if (this.#isCopyCorrect(forward, needsCopy)) return forward;
    // iptables deletes the first of two equal rules, which would be the new one. Only the other kind can be deleted last.
    const misplaced = forward.rules.filter((rule) => rule === this.#rule);
    await iptables.delete('FORWARD', misplaced);
    const { rules } = await iptables.readForwardChain();
    const jumpAt = rules.indexOf(userChainJump);
    if (needsCopy && jumpAt >= 0) await iptables.insert('FORWARD', this.#rule, jumpAt + 1);
    await iptables.delete('FORWARD', rules.filter(isOwnRule));
    // If another program has inserted a rule since the chain was read, the copy may be before the jump.
    const result = await iptables.readForwardChain();
    const beforeJump = result.rules.slice(0, result.rules.indexOf(userChainJump) + 1);
    await iptables.delete('FORWARD', beforeJump.filter(isOwnRule));
    return result;
  }

  #isOtherKind(rule: string): boolean {
    return isOwnRule(rule) && rule !== this.#rule;
  }

  #isCopyCorrect({ rules }: ForwardChain, needsCopy: boolean): boolean {
    const copies = rules.filter(isOwnRule).length;
    const jumpAt = rules.indexOf(userChainJump);
    return needsCopy && jumpAt >= 0 ? copies === 1 && rules[jumpAt + 1] === this.#rule : copies === 0;
  }
}

/** Removes the agent's rules, if there are any. @throws ProgramError */
export async function removeAcceptRules(programs: HostPrograms): Promise<void> {
  for (const program of programNames) {
    const iptables = new Iptables(programs, program);
    const userRules = await iptables.userRules().catch(() => undefined);
    await iptables.delete('DOCKER-USER', userRules?.filter(isOwnRule) ?? []);
    // The copy can outlast DOCKER-USER, and it can be deleted from a chain that iptables cannot list.
    for (const rule of ownRules) await iptables.deleteAll('FORWARD', rule);
    if (userRules !== undefined && (await iptables.readForwardChain()).hasDockerRules) return;
  }
}

const isOwnRule = (rule: string): boolean => ownRules.includes(rule);

/** Whether a rule of DOCKER-USER can send a packet back to FORWARD. A chain that is entered with `-g` also returns there. */
const returnsEarly = (rule: string): boolean => /(^| )(-j RETURN|-g \S+)$/.test(rule);

/** Older versions of Docker end the chain with RETURN. */
function reachableOf(rules: readonly string[]): readonly string[] {
  const returnAt = rules.indexOf('-j RETURN');
  return returnAt < 0 ? rules : rules.slice(0, returnAt);
}
