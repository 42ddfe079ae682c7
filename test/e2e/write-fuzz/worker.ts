/** A fuzzer worker sends one input after another, and reads an accepted write back if the input defines reads. */
import type { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { type Client, isDnsName, type Request, type Response } from './client.ts';
import { container } from './containers.ts';
import { type Context, encodePart, type Input, type ReadBack, type Route } from './input.ts';
import { excerpt, type Report } from '../../helpers/fuzz/report.ts';
import { routes } from './routes.ts';
import { isContainer, toJson } from './values.ts';

const containerRoute = 'container labels';
/** The share of inputs that are containers. */
const containerShare = 0.02;
/**
 * An accepted write is verified with a list of reads. The first read always runs. Each further read runs with this
 * probability, because those reads often return long lists and are slow.
 */
const furtherReadShare = 0.3;
/**
 * The number of recent inputs that a worker keeps for the report of an event loop stall. More than one is needed,
 * because `probe.mjs` reports a stall with a delay.
 */
const historyLength = 4;
const totalWeight = routes.reduce((sum, { weight }) => sum + weight, 0);

export class Worker {
  readonly #context: Context;
  readonly #client: Client;
  readonly #engine: MockEngine;
  readonly #report: Report;
  #containerId: string | undefined;
  /** The latest inputs, newest first. */
  readonly history: string[] = [];

  constructor(
    context: Context,
    parts: { readonly client: Client; readonly engine: MockEngine; readonly report: Report },
  ) {
    this.#context = context;
    this.#client = parts.client;
    this.#engine = parts.engine;
    this.#report = parts.report;
  }

  async run(inputs: number): Promise<void> {
    for (let sent = 0; sent < inputs; sent++) {
      try {
        await (this.#context.chance(containerShare) ? this.#runContainer() : this.#write(this.#pickRoute()));
      } catch (error) {
        throw new Error(`${String(error)}\n  ${this.#describe()}`, { cause: error });
      }
    }
  }

  #pickRoute(): Route {
    let rest = this.#context.random.next() * totalWeight;
    return routes.find(({ weight }) => (rest -= weight) < 0) ?? routes[0]!;
  }

  async #write(route: Route): Promise<void> {
    const c = this.#context;
    const input = route.generate(c);
    const request = this.#requestOf(route, input);
    this.#record(`${request.method} ${request.path} ${typeof request.body === 'string' ? request.body : ''}`);
    const response = await this.#send(request);
    this.#report.count(route.name, response.status === 200);
    if (response.status !== 200) this.#report.refusals.set(route.name, excerpt(response.text.slice(0, 150)));
    if (response.status !== 200 || input.accepted === undefined) return;
    const fields = response.text.startsWith('{') ? (JSON.parse(response.text) as Record<string, string>) : {};
    const { http = [], dns = [], resolvesTo } = input.accepted(fields) ?? {};
    for (const [at, read] of http.entries()) if (at === 0 || c.chance(furtherReadShare)) await this.#readBack(read);
    if (dns.length === 0) return;
    const name = c.pick(dns);
    await this.#resolve(name, name === dns[0] ? resolvesTo : undefined);
  }

  #requestOf(route: Route, { suffix = '', query = {}, body, token }: Input): Request {
    const [method = '', pattern = ''] = route.name.split(' ');
    const parameters = Object.entries(query).map(([name, value]) => `${name}=${encodePart(value)}`);
    const path = pattern + encodePart(suffix) + (parameters.length > 0 ? `?${parameters.join('&')}` : '');
    const isChunked = this.#context.chance(0.05);
    if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body))
      return { method, path, body, token, isChunked };
    if (isContainer(body)) this.#context.mutate(body);
    return { method, path, body: toJson(body), token, isChunked };
  }

  async #runContainer(): Promise<void> {
    const c = this.#context;
    if (this.#containerId !== undefined) this.#engine.remove(this.#containerId);
    const definition = container(c, c.uniqueName('container'));
    this.#record(`container ${JSON.stringify(definition.labels ?? definition.env)}`);
    this.#containerId = this.#engine.run(definition);
    const { text } = await this.#readBack({ path: `/v1/agent/registrator/${this.#containerId}`, mustExist: true });
    this.#report.count(containerRoute, text.includes('"services":[{'));
    await this.#resolve(`${c.name('app')}.service.consul`, undefined);
  }

  async #send(request: Request): Promise<Response> {
    const response = await this.#client.send(request);
    if (response.status >= 400)
      this.#report.scan(response.text, () => `${excerpt(request.path)}\n  ${this.#describe()}`);
    return response;
  }

  async #readBack({ path, mustExist = false, matches }: ReadBack): Promise<Response> {
    const response = await this.#send({ method: 'GET', path });
    const { status, text } = response;
    if (status === 200 && !path.endsWith('?raw')) JSON.parse(text);
    if (status === 200 ? matches?.(text) === false : mustExist) {
      this.#report.fail(`GET ${excerpt(path)} returned ${status} ${excerpt(text)}\n  ${this.#describe()}`);
    }
    return response;
  }

  async #resolve(name: string, address: string | undefined): Promise<void> {
    if (!isDnsName(name)) return;
    const type = address === undefined ? this.#context.pick(['A', 'AAAA', 'SRV', 'SRV', 'TXT'] as const) : 'A';
    const { answers = [] } = await this.#client.resolve(name, type);
    if (address !== undefined && !answers.some((answer) => answer.type === 'A' && answer.data === address)) {
      this.#report.fail(`${name} does not resolve to ${address}\n  ${this.#describe()}`);
    }
  }

  #record(input: string): void {
    if (this.history.unshift(input) > historyLength) this.history.pop();
  }

  #describe(): string {
    return `after ${excerpt(this.history[0] ?? '')}`;
  }
}
