/** Reads and changes the chains of Docker in one backend of iptables. */
import type { HostPrograms, ProgramError } from '../host-programs.ts';

/** DOCKER-USER is the chain that Docker provides for the rules of others. */
export type Chain = 'DOCKER-USER' | 'FORWARD';

export const userChainJump = '-j DOCKER-USER';

/** The maximum number of copies of a rule that are deleted without a listing. Each restore of saved rules can add one. */
const copiesMax = 100;

/** What the chain FORWARD does. */
export interface ForwardChain {
  /** Whether it jumps to Docker's own chains. DOCKER-USER alone proves nothing, because Docker never removes it. */
  readonly hasDockerRules: boolean;
  readonly hasUserChain: boolean;
  readonly dropsByDefault: boolean;
  /** It is empty if iptables cannot list the chain. */
  readonly rules: readonly string[];
}

export class Iptables {
  readonly #programs: HostPrograms;
  readonly #program: string;

  constructor(programs: HostPrograms, program: string) {
    this.#programs = programs;
    this.#program = program;
  }

  /** @throws ProgramError */
  async readForwardChain(): Promise<ForwardChain> {
    try {
      const listing = await this.#run('-S', 'FORWARD');
      return {
        hasDockerRules: /-j DOCKER(?!-USER)/.test(listing),
        hasUserChain: listing.includes(userChainJump),
        dropsByDefault: listing.includes('-P FORWARD DROP'),
        rules: rulesOf('FORWARD', listing),
      };
    } catch (error) {
      // The kernel lacks this backend, or the chain has a rule from nft, which iptables cannot list.
      if (!/Table does not exist|is incompatible/.test((error as ProgramError).output)) throw error;
      const exists = (await this.userRules().catch(() => undefined)) !== undefined;
      return { hasDockerRules: exists, hasUserChain: exists, dropsByDefault: false, rules: [] };
    }
  }

  /** Returns the rules of DOCKER-USER. @throws ProgramError */
  async userRules(): Promise<readonly string[]> {
    return rulesOf('DOCKER-USER', await this.#run('-S', 'DOCKER-USER'));
  }

  /** Inserts a rule after the given number of rules. @throws ProgramError */
  async insert(chain: Chain, rule: string, after: number): Promise<void> {
    await this.#run('-I', chain, String(after + 1), ...rule.split(' '));
  }

  /**
   * Deletes the first copy of each rule. It uses no rule numbers, because Docker may change the chain at any time.
   * @throws ProgramError
   */
  async delete(chain: Chain, rules: readonly string[]): Promise<void> {
    for (const rule of rules) await this.#run('-D', chain, ...rule.split(' '));
  }

  /** Deletes copies of a rule until that fails, as it does when none is left. */
  async deleteAll(chain: Chain, rule: string): Promise<void> {
    try {
      for (let copy = 0; copy < copiesMax; copy++) await this.delete(chain, [rule]);
    } catch {
      // The message for a missing rule differs between the backends and their versions.
    }
  }

  #run(...args: readonly string[]): Promise<string> {
    return this.#programs.run([this.#program, '--wait', ...args]);
  }
}

function rulesOf(chain: Chain, listing: string): readonly string[] {
  const prefix = `-A ${chain} `;
  const lines = listing.split('\n').filter((line) => line.startsWith(prefix));
  return lines.map((line) => line.slice(prefix.length).replaceAll('"', ''));
}
