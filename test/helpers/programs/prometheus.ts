/**
 * Runs Prometheus with the alert rules of deploy/alerts.yaml. The rules fire at once, without their `for` durations.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { freePort } from '../free-ports.mjs';
import type { Client } from './clients.ts';
import { Program } from './program.ts';

const rulesFile = resolve(import.meta.dirname, '../../../deploy/alerts.yaml');
const evaluatedLeaderMetric = 'test:evaluated_has_leader';

/**
 * Returns the alert rules without their `for` durations. All rules are merged into one group, whose rules Prometheus
 * evaluates in order. The added last rule therefore records a sample only after every alert has been evaluated.
 */
function immediateRules(): string {
  const { groups } = parse(readFileSync(rulesFile, 'utf8')) as { groups: { rules: object[] }[] };
  const alerts = groups.flatMap(({ rules }) => rules).map((rule) => ({ ...rule, for: '0s' }));
  const marker = { record: evaluatedLeaderMetric, expr: 'consul_cluster_has_leader' };
  return JSON.stringify({ groups: [{ name: 'portolan', rules: [...alerts, marker] }] });
}

export interface ScrapeTarget {
  /** The value of the `instance` label. */
  readonly name: string;
  /** `HOST:PORT` of the HTTP API. */
  readonly address: string;
}

type Labels = Readonly<Record<string, string>>;

export class Prometheus {
  readonly #program: Program;
  readonly #url: string;

  private constructor(program: Program, url: string) {
    this.#program = program;
    this.#url = url;
  }

  /** Starts the process without waiting for the first scrape. */
  static async start(options: {
    readonly program: Client;
    readonly directory: string;
    readonly targets: readonly ScrapeTarget[];
    readonly token: string | undefined;
  }): Promise<Prometheus> {
    const { program, directory, targets, token } = options;
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'alerts.yaml'), immediateRules());
    const job = {
      job_name: 'portolan',
      metrics_path: '/v1/agent/metrics',
      params: { format: ['prometheus'] },
      ...(token === undefined ? {} : { bearer_token: token }),
      static_configs: targets.map(({ name, address }) => ({ targets: [address], labels: { instance: name } })),
    };
    const global = { scrape_interval: '2s', evaluation_interval: '1s' };
    const configuration = { global, rule_files: ['alerts.yaml'], scrape_configs: [job] };
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(configuration));
    const address = `127.0.0.1:${await freePort()}`;
    const args = ['--config.file=prometheus.yml', '--storage.tsdb.path=data', `--web.listen-address=${address}`];
    return new Prometheus(new Program(program, args, directory), `http://${address}`);
  }

  get log(): string {
    return this.#program.log;
  }

  /** Returns the labels of the series that an instant query selects, or none while Prometheus is starting. */
  async query(expression: string): Promise<readonly Labels[]> {
    const url = `${this.#url}/api/v1/query?query=${encodeURIComponent(expression)}`;
    const response = await fetch(url).catch(() => undefined);
    if (response === undefined) return [];
    const text = await response.text();
    if (!response.ok) return [];
    const { data } = JSON.parse(text) as { data: { result: readonly { metric: Labels }[] } };
    return data.result.map(({ metric }) => metric);
  }

  /** Returns whether the latest evaluation of the alerts used a sample in which this instance has a leader. */
  async hasEvaluatedLeader(instance: string): Promise<boolean> {
    return (await this.query(`${evaluatedLeaderMetric}{instance="${instance}"} == 1`)).length > 0;
  }

  /** Returns the firing alerts as `NAME on INSTANCE`. */
  async firingAlerts(): Promise<readonly string[]> {
    const alerts = await this.query('ALERTS{alertstate="firing"}');
    return alerts.map(({ alertname, instance }) => `${alertname} on ${instance}`);
  }

  async close(): Promise<void> {
    await this.#program.kill();
  }
}
