// Tests `top` with a simulated terminal against a fake agent whose containers change.
import { afterEach, describe, expect, test } from 'vitest';
import type { Terminal, TerminalEvents } from '../../../src/base/interfaces/index.ts';
import { Screen } from '../../helpers/terminal-screen.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { sampleRoutes, type SampleContainer, sampleContainers } from './host-sample.ts';
import { type FakeResponse, fakeAgent, type FakeAgent, type Outcome, run } from '../../helpers/components/cli.ts';

const summary = 'GET /v1/internal/ui/summary';
const inState = (state: string): string => `GET /v1/health/state/${state}`;
const far = { Name: 'far-away', Instances: 2, Nodes: 2, Tags: [], Critical: 0, Warning: 0 };
const crash = { id: 'a', container: 'orders-1', services: ['orders'], at: 0, exitCode: 1, cause: 'crashed' };
const clusterRoutes: Readonly<Record<string, FakeResponse>> = {
  [summary]: { json: { Services: [far], Nodes: [] } },
  'GET /v1/agent/members': { json: [] },
  'GET /v1/internal/ui/hosts': { json: { hosts: [{ node: 'h2', status: 'alive', containers: [], exits: [crash] }] } },
  [inState('critical')]: { json: [] },
  [inState('warning')]: { json: [] },
};

/**
 * A fake agent that responds to waiting blocking queries when its containers change, and drops connections while it is
 * down.
 */
class ChangingAgent {
  isDown = false;
  #routes: Readonly<Record<string, FakeResponse>>;
  #index = 1;
  #waiting: (() => void)[] = [];
  #agent: FakeAgent | undefined;

  constructor(containers: readonly SampleContainer[]) {
    this.#routes = sampleRoutes(containers);
  }

  async start(): Promise<FakeAgent> {
    const routeFor =
      (path: string): FakeResponse =>
      (requests, response) => {
        const reply = (): void => {
          if (this.isDown) response.destroy();
          else {
            const found = (this.#routes[path] ?? clusterRoutes[path]) as { readonly json: unknown };
            response.setHeader('X-Consul-Index', this.#index);
            response.end(JSON.stringify(found.json));
          }
        };
        if (!this.isDown && requests.url.includes(`index=${this.#index}&`)) this.#waiting.push(reply);
        else reply();
      };
    const paths = Object.keys({ ...this.#routes, ...clusterRoutes });
    this.#agent = await fakeAgent(Object.fromEntries(paths.map((path) => [path, routeFor(path)])));
    return this.#agent;
  }

  change(containers: readonly SampleContainer[], isDown = false): void {
    this.isDown = isDown;
    this.#routes = sampleRoutes(containers);
    this.#index++;
    for (const reply of this.#waiting.splice(0)) reply();
  }

  async close(): Promise<void> {
    await this.#agent?.close();
  }
}

let agent: ChangingAgent | undefined;
afterEach(() => agent?.close());

interface Session {
  readonly screen: Screen;
  readonly events: TerminalEvents;
  readonly outcome: Promise<Outcome>;
  readonly requests: FakeAgent['requests'];
  isRestored: boolean;
}

async function start(): Promise<Session> {
  agent = new ChangingAgent(sampleContainers);
  const { address, requests } = await agent.start();
  const screen = new Screen();
  screen.isAlternate = true;
  const session: { -readonly [K in keyof Session]?: Session[K] } = { screen, requests, isRestored: false };
  const terminal: Terminal = {
    size: () => ({ columns: 80, rows: 24 }),
    enterFullScreen(events) {
      session.events = events;
      return { write: (text) => screen.write(text), restore: () => (session.isRestored = true) };
    },
  };
  const env = { LANG: 'C.UTF-8', CONSUL_HTTP_ADDR: address };
  session.outcome = run(['top'], { terminal, isTTY: true, env });
  await waitUntil('the first screen', () => screen.text.includes('CONTAINER'));
  return session as Session;
}

describe('top', () => {
  test('top shows changes and restores the terminal on exit', async () => {
    const session = await start();
    const { screen, events, outcome } = session;
    expect(screen.text).toContain('> shop       80   (◆ web');
    agent!.change([{ name: 'fresh', services: [{ name: 'fresh' }] }]);
    await waitUntil('the new container', () => screen.text.includes('> fresh      80   (○ fresh'));
    events.onInput('d');
    expect(screen.clipboard).toMatch(/^dig @127\.0\.0\.1 .* fresh\.service\.consul SRV$/);
    events.onInput('q');
    expect(await outcome).toEqual({ exit: 0, stdout: '', stderr: '' });
    expect(session.isRestored).toBe(true);
  });

  test('top queries cluster-wide data only while the service or node list is shown', async () => {
    const { screen, events, outcome, requests } = await start();
    const summaryRequestCount = (): number =>
      requests.filter(({ url }) => url.startsWith('/v1/internal/ui/summary')).length;
    expect(summaryRequestCount()).toBe(0);
    events.onInput('s');
    await waitUntil('the services', () =>
      /orders +\(◆ unavailable +no instances[^]*far-away \(● available +2 on 2 nodes/.test(screen.text),
    );
    events.onInput('\u001b');
    expect(screen.text).toContain('(◆ web');
    events.onInput('q');
    await outcome;
    expect(summaryRequestCount()).toBeGreaterThan(0);
  });

  test('top reports an unreachable agent and reconnects automatically', async () => {
    const { screen, events, outcome } = await start();
    agent!.change(sampleContainers, true);
    await waitUntil('the connection error', () => /Disconnected since \d\d:\d\d:\d\d$/m.test(screen.text));
    expect(screen.text).toContain('(◆ web');
    agent!.change(sampleContainers);
    await waitUntil('the reconnection', () => /live {2}\d\d:\d\d:\d\d$/m.test(screen.text));
    events.onEnd();
    expect((await outcome).exit).toBe(0);
  });

  test.each<[string, Partial<Terminal> | undefined, NodeJS.ProcessEnv]>([
    ['a pipe', undefined, {}],
    ['a terminal without keyboard input', { enterFullScreen: undefined }, {}],
    ['a dumb terminal', {}, { TERM: 'dumb' }],
  ])('on %s, top fails and suggests ps', async (_title, part, env) => {
    const taken = { write: () => undefined, restore: () => undefined };
    const terminal = part && { size: () => ({ columns: 80, rows: 24 }), enterFullScreen: () => taken, ...part };
    const { exit, stderr } = await run(['top'], { env, ...(terminal && { terminal }) });
    expect([exit, stderr]).toEqual([1, 'portolan top requires an interactive terminal. Use "portolan ps" instead.\n']);
  });

  test('top exits before it takes over the terminal if the agent is unreachable', async () => {
    const terminal: Terminal = {
      size: () => ({ columns: 80, rows: 24 }),
      enterFullScreen: () => {
        throw new Error('taken');
      },
    };
    const { exit, stderr } = await run(['top', '-http-addr=127.0.0.1:1'], { terminal });
    expect(exit).toBe(1);
    expect(stderr).toContain('connection refused');
  });
});
