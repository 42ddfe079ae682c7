/** Reads and changes the chains of Docker in one backend of iptables. */
import type { HostPrograms, ProgramError } from '../host-programs.ts';

/** The chain that Docker provides for the rules of others. */
const userChain = 'DOCKER-USER';

/** What the chain FORWARD does. */
export interface ForwardChain {
  /** Whether it jumps to Docker's own chains. DOCKER-USER alone proves nothing, because Docker never removes it. */
  readonly hasDockerRules: boolean;
  readonly hasUserChain: boolean;
  readonly dropsByDefault: boolean;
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
      const rules = await this.#run('-S', 'FORWARD');
      return {
        hasDockerRules: /-j DOCKER(?!-USER)/.test(rules),
        hasUserChain: rules.includes(`-j ${userChain}`),
        dropsByDefault: rules.includes('-P FORWARD DROP'),
      };
    } catch (error) {
      // The kernel lacks this backend, or the chain has a rule from nft, which iptables cannot list.
      if (!/Table does not exist|is incompatible/.test((error as ProgramError).output)) throw error;
      const exists = (await this.userRules().catch(() => undefined)) !== undefined;
      return { hasDockerRules: exists, hasUserChain: exists, dropsByDefault: false };
    }
  }

  /** Returns the rules of DOCKER-USER. @throws ProgramError */
  async userRules(): Promise<readonly string[]> {
    const prefix = `-A ${userChain} `;
    const lines = (await this.#run('-S', userChain)).split('\n').filter((line) => line.startsWith(prefix));
    return lines.map((line) => line.slice(prefix.length).replaceAll('"', ''));
  }

  /** Inserts a rule into DOCKER-USER, after the given number of rules. @throws ProgramError */
  async insert(rule: string, after: number): Promise<void> {
    await this.#run('-I', userChain, String(after + 1), ...rule.split(' '));
  }

  /** Deletes the first copy of a rule from DOCKER-USER. @throws ProgramError */
  async delete(rule: string): Promise<void> {
    await this.#run('-D', userChain, ...rule.split(' '));
  }

  #run(...args: readonly string[]): Promise<string> {
    return this.#programs.run([this.#program, '--wait', ...args]);
  }
}
