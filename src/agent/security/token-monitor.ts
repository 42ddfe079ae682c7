/** Reports the agent's own ACL tokens before they expire, because nothing renews them. */
import {
  type Clock,
  type ProblemReport,
  type ProblemReporter,
  ReportedProblems,
  type Timer,
} from '../../base/interfaces/index.ts';
import type { ACLToken, NamedCaller } from '../../base/model/index.ts';
import { formatTime, warningPeriodMs } from './certificate-validity.ts';

/** The interval at which the expiry times are compared with the clock, in ms. */
const checkIntervalMs = 10_000;
/** The pause after a failed read of a token, in ms. It is long because an invalid token is reported where it is used. */
const retryMs = 300_000;

export interface TokenMonitorOptions {
  readonly caller: NamedCaller;
  readonly datacenter: string;
  /** Returns the secrets by the name of their setting. An empty secret stands for no token. */
  readonly tokens: () => Readonly<Record<string, string>>;
  readonly hasLeader: () => boolean;
  readonly clock: Clock;
  readonly problems: ProblemReporter;
}

type Lifetime = Pick<ACLToken, 'AccessorID' | 'CreateTime' | 'ExpirationTime'>;

export class TokenMonitor {
  readonly #options: TokenMonitorOptions;
  readonly #reported: ReportedProblems;
  /** The reads by secret. A token's expiry never changes, so a successful read is not repeated. */
  readonly #reads = new Map<string, { readonly startedMs: number; lifetime?: Lifetime }>();
  #timer: Timer | undefined;

  constructor(options: TokenMonitorOptions) {
    this.#options = options;
    this.#reported = new ReportedProblems(options.problems);
  }

  start(): void {
    this.#timer = this.#options.clock.after(checkIntervalMs, () => {
      this.start();
      void this.#check();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #check(): Promise<void> {
    const { tokens, hasLeader, clock } = this.#options;
    const secrets = new Set(Object.values(tokens()).filter((secret) => secret !== ''));
    for (const secret of this.#reads.keys()) if (!secrets.has(secret)) this.#reads.delete(secret);
    if (hasLeader()) await Promise.all([...secrets].map((secret) => this.#read(secret)));
    this.#reported.replace(
      Object.entries(tokens()).flatMap(
        ([setting, secret]) => expiryProblem(setting, this.#reads.get(secret)?.lifetime, clock.wallMs()) ?? [],
      ),
    );
  }

  async #read(secret: string): Promise<void> {
    const { caller, datacenter, clock } = this.#options;
    const last = this.#reads.get(secret);
    const startedMs = clock.monotonicMs();
    if (last !== undefined && (last.lifetime !== undefined || startedMs - last.startedMs < retryMs)) return;
    this.#reads.set(secret, { startedMs });
    const request = { Datacenter: datacenter, TokenID: secret, TokenIDType: 'secret', Token: secret } as const;
    const reply = await caller.call('ACL.TokenRead', { ...request, AllowStale: true }).catch(() => undefined);
    if (reply?.Token) this.#reads.set(secret, { startedMs, lifetime: reply.Token });
  }
}

function expiryProblem(setting: string, token: Lifetime | undefined, nowMs: number): ProblemReport | undefined {
  if (!token?.ExpirationTime) return undefined;
  const expiryMs = Date.parse(token.ExpirationTime);
  if (expiryMs - nowMs > warningPeriodMs(expiryMs - Date.parse(token.CreateTime))) return undefined;
  const name = `The token in ${setting} (accessor ID ${token.AccessorID})`;
  const remedy = setting.startsWith('acl.')
    ? 'Create a new token, and set it with "portolan acl set-agent-token", or in the configuration with "portolan reload".'
    : 'Create a new token, set it in the configuration, and restart the agent.';
  if (expiryMs > nowMs) {
    return { code: 'token_expiring', subject: setting, cause: `${name} expires at ${formatTime(expiryMs)}.`, remedy };
  }
  const cause = `${name} expired at ${formatTime(expiryMs)}, so the requests that use it fail.`;
  return { code: 'token_expired', subject: setting, cause, remedy };
}
