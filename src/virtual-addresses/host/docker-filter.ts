/**
 * Keeps the agent's rule in DOCKER-USER, the chain that Docker provides for rules of others. Without it, Docker drops
 * packets to an unpublished port and between two networks.
 */
import { messageOf } from '../../lib/index.ts';
import type { HostPrograms, ProgramError } from '../host-programs.ts';
import { acceptMark } from '../table/ruleset.ts';

const chain = 'DOCKER-USER';
/** Other programs use the same bit of the mark, so the rule also requires a translation. */
const rule = `-m conntrack --ctstate DNAT -m mark --mark ${acceptMark}/${acceptMark} -j ACCEPT`;
/** Docker uses one of the two backends of iptables. Some hosts install only one, without a suffix. */
const backends = ['iptables-nft', 'iptables-legacy', 'iptables'];

export class DockerFilter {
  readonly #programs: HostPrograms;
  /** The backend that had the chain at the last check. */
  #known: string | undefined;

  constructor(programs: HostPrograms) {
    this.#programs = programs;
  }

  /** Adds the rule if it is missing. @returns why that is impossible, or undefined if the rule is in place. */
  async open(): Promise<string | undefined> {
    const errors: unknown[] = [];
    // The known backend gets a second attempt, because a concurrent change of Docker can make one fail.
    for (const backend of [...(this.#known === undefined ? [] : [this.#known]), ...backends]) {
      try {
        await this.#addRule(backend);
        this.#known = backend;
        return undefined;
      } catch (error) {
        errors.push(error);
      }
    }
    const isDenied = (error: unknown): boolean =>
      /Permission denied|not permitted/.test((error as ProgramError).output);
    return messageOf(errors.find(isDenied) ?? errors[0]);
  }

  /** Removes the rule, if there is one. @throws ProgramError */
  async close(): Promise<void> {
    for (const backend of backends) {
      const rules = await this.#run(backend, '-S', chain).catch(() => undefined);
      if (rules?.includes(rule) === true) await this.#run(backend, '-D', chain, ...rule.split(' '));
      if (rules !== undefined) return;
    }
  }

  /** The rule comes after those of the user, but before the RETURN with which older versions of Docker end the chain. */
  async #addRule(backend: string): Promise<void> {
    const rules = (await this.#run(backend, '-S', chain)).split('\n').filter((line) => line.startsWith('-A '));
    const returnAt = rules.indexOf(`-A ${chain} -j RETURN`);
    const reachable = returnAt < 0 ? rules : rules.slice(0, returnAt);
    const ownAt = reachable.indexOf(`-A ${chain} ${rule}`);
    if (ownAt >= 0 && ownAt === reachable.length - 1) return;
    await this.#run(backend, '-I', chain, String(reachable.length + 1), ...rule.split(' '));
    // The user has appended rules since. Deleting removes the first copy, so no packet meets a chain without the rule.
    if (ownAt >= 0) await this.#run(backend, '-D', chain, ...rule.split(' '));
  }

  #run(backend: string, ...args: readonly string[]): Promise<string> {
    return this.#programs.run([backend, '--wait', ...args]);
  }
}
