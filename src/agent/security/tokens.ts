/**
 * Stores the agent's own tokens: default, agent, agent master, replication, DNS and file registration. They come from
 * the configuration and can be replaced through the API. Replaced tokens can be persisted, and then take precedence
 * after a restart.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { type AgentTokenName, agentTokenNames } from '../../http/index.ts';
import type { FileStore, Logger } from '../../base/interfaces/index.ts';
import { fieldsOf, StateFile } from '../../base/lib/index.ts';

export type AgentTokenSet = Readonly<Record<AgentTokenName, string>>;

/**
 * Compares two secrets by their SHA-256 digests, so that the comparison time reveals neither a matching prefix nor the
 * length of the secret.
 */
export function isSameSecret(a: string, b: string): boolean {
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(a), digest(b));
}

/** The name under which Consul 1.11 and later save the agent master token. They prefer it to `agent_master`. */
const recoveryTokenName = 'agent_recovery';

export class AgentTokens {
  readonly #file: StateFile<Readonly<Record<string, unknown>>>;
  readonly #logger: Logger;
  readonly #onChange: () => void;
  readonly #setByApi: Partial<Record<AgentTokenName, string>> = {};
  #configured: AgentTokenSet;
  /** The loaded file. Its unknown tokens are written back, so that Consul finds them after a rollback. */
  #saved: Readonly<Record<string, unknown>> = {};

  constructor(dependencies: {
    readonly configured: AgentTokenSet;
    /** The store for tokens that were set through the API. If undefined, they are not persisted. */
    readonly files: FileStore | undefined;
    readonly logger: Logger;
    readonly onChange?: () => void;
  }) {
    this.#configured = dependencies.configured;
    this.#file = new StateFile({
      files: dependencies.files,
      logger: dependencies.logger,
      path: 'acl-tokens.json',
      consequence: 'set the tokens again',
      decode: fieldsOf,
    });
    this.#logger = dependencies.logger;
    this.#onChange = dependencies.onChange ?? (() => undefined);
  }

  /** Loads the tokens that were set through the API before a restart. */
  async load(): Promise<void> {
    const { value: saved = {} } = await this.#file.read();
    this.#saved = saved;
    for (const name of agentTokenNames) {
      const secret = name === 'agent_master' ? saved[recoveryTokenName] || saved[name] : saved[name];
      if (typeof secret !== 'string' || secret === '') continue;
      this.#setByApi[name] = secret;
      if (this.#configured[name] !== '' && this.#configured[name] !== secret) {
        this.#logger.warn(
          `"${name}" token present in both the configuration and persisted token store, using the persisted token`,
        );
      }
    }
  }

  /** Applies the tokens of a reloaded configuration. Tokens that were set through the API are kept. */
  configure(tokens: AgentTokenSet): void {
    this.#configured = tokens;
    this.#onChange();
  }

  /** The default token, which is used for requests that carry no token. */
  get user(): string {
    return this.#token('default');
  }

  /** The token for the agent's own RPCs. */
  get agent(): string {
    return this.#token('agent') || this.user;
  }

  /** The token with which servers replicate ACLs, config entries and intentions from the primary datacenter. */
  get replication(): string {
    return this.#token('replication');
  }

  /** The token for DNS lookups. */
  get dns(): string {
    return this.#token('dns') || this.user;
  }

  /** The token for the services and checks in configuration files that specify no token of their own. */
  get files(): string {
    return this.#token('config_file_service_registration') || this.user;
  }

  /** All tokens that are set. */
  get secrets(): readonly string[] {
    return agentTokenNames.map((name) => this.#token(name)).filter((secret) => secret !== '');
  }

  /** The tokens that the servers resolve, by name. They are "" if they are not set. */
  get resolvable(): readonly (readonly [AgentTokenName, string])[] {
    return agentTokenNames.filter((name) => name !== 'agent_master').map((name) => [name, this.#token(name)]);
  }

  isAgentMaster(secret: string): boolean {
    return secret !== '' && isSameSecret(secret, this.#token('agent_master'));
  }

  /** Replaces one of the agent's tokens. If persistence is enabled, it resolves when the token is saved to disk. */
  async set(name: AgentTokenName, secret: string): Promise<void> {
    this.#setByApi[name] = secret;
    this.#onChange();
    this.#logger.info("Updated agent's ACL token", { token: name });
    await this.#file.write(() => this.#encode());
  }

  /** The agent master token is saved under both names, because Consul before 1.11 reads only `agent_master`. */
  #encode(): Readonly<Record<string, unknown>> {
    const document = { ...this.#saved };
    for (const name of agentTokenNames) document[name] = this.#setByApi[name] || undefined;
    document[recoveryTokenName] = document['agent_master'];
    return document;
  }

  #token(name: AgentTokenName): string {
    return this.#setByApi[name] ?? this.#configured[name];
  }
}
