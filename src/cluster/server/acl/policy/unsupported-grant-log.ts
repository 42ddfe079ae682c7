/**
 * Logs a warning for each part of a token's grants that this agent does not support. Such a part grants nothing, which
 * the operator would otherwise not notice.
 */
import type { Logger } from '../../../../base/interfaces/index.ts';

/** The maximum number of templates and policies that are logged. Each is logged once. */
const loggedMax = 100;

export class UnsupportedGrantLog {
  readonly #logger: Logger;
  readonly #logged = new Set<string>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  unknownTemplate(template: string): void {
    if (!this.#isFirst(`template ${template}`)) return;
    this.#logger.warn(
      'a token has a templated policy that this agent does not support; the policy grants no permissions on this agent',
      { template, fix: 'attach a regular policy with the same rules to the token' },
    );
  }

  ignoredBlocks(policy: string, blocks: readonly string[]): void {
    if (!this.#isFirst(`policy ${policy}`)) return;
    this.#logger.warn(
      'a policy has partition or namespace blocks, which this agent does not support; the rules inside them have no effect on this agent',
      { policy, blocks: blocks.join(','), fix: 'move the rules to the top level of the policy' },
    );
  }

  #isFirst(key: string): boolean {
    if (this.#logged.has(key) || this.#logged.size >= loggedMax) return false;
    this.#logged.add(key);
    return true;
  }
}
