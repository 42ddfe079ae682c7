// Runs the CLI in the test process, with captured streams, a given environment and a fake agent on loopback.
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type CliDependencies, type CliIo, runCli } from '../../../src/cli/index.ts';
import type { Terminal } from '../../../src/base/interfaces/index.ts';

export interface Outcome {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

export const testDependencies: CliDependencies = {
  runAgent: async () => 0,
  version: { version: '0.1.0', revision: '', consul: '1.8.7' },
};

export interface RunOptions {
  readonly env?: NodeJS.ProcessEnv;
  readonly stdin?: string;
  readonly isTTY?: boolean;
  readonly terminal?: Terminal;
  readonly dependencies?: CliDependencies;
  /** Called with a function that simulates SIGINT. */
  readonly onReady?: (interrupt: () => void) => void;
  /** Called for each write to stdout. */
  readonly onOutput?: (text: string) => void;
}

/** Runs `argv` and captures its output. */
export async function run(argv: readonly string[], options: RunOptions = {}): Promise<Outcome> {
  const { env = {}, stdin = '', isTTY = false, dependencies = testDependencies } = options;
  const written = { stdout: [] as Buffer[], stderr: [] as Buffer[] };
  const io: CliIo = {
    stdin: (async function* () {
      yield Buffer.from(stdin);
    })(),
    stdout: {
      write(data) {
        written.stdout.push(Buffer.from(data as string));
        options.onOutput?.(String(data));
      },
    },
    stderr: { write: (data) => written.stderr.push(Buffer.from(data as string)) },
    env,
    isTTY,
    terminal: options.terminal,
    onSignal(callback) {
      options.onReady?.(() => callback('SIGINT'));
      return () => undefined;
    },
  };
  const exit = await runCli(argv, io, dependencies);
  return {
    exit,
    stdout: Buffer.concat(written.stdout).toString('utf8'),
    stderr: Buffer.concat(written.stderr).toString('utf8'),
  };
}

interface RecordedRequest {
  readonly method: string;
  /** The raw URL, including the query. */
  readonly url: string;
  readonly body: string;
  readonly headers: IncomingMessage['headers'];
}

/** A response of the fake agent: JSON, a status with text, or a custom handler. */
export type FakeResponse =
  | { readonly json: unknown }
  | { readonly status: number; readonly text: string }
  | ((request: RecordedRequest, response: ServerResponse) => void);

export interface FakeAgent {
  readonly requests: readonly RecordedRequest[];
  readonly address: string;
  /** Runs a command line against this agent. */
  run(argv: readonly string[], options?: RunOptions): Promise<Outcome>;
  close(): Promise<void>;
}

/** Starts a fake agent with responses keyed by `METHOD /path` (without the query). Other requests get a 404. */
export async function fakeAgent(routes: Readonly<Record<string, FakeResponse>>): Promise<FakeAgent> {
  const requests: RecordedRequest[] = [];
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const { method = '', url = '', headers } = request;
      const entry = { method, url, body: Buffer.concat(chunks).toString('utf8'), headers };
      requests.push(entry);
      const route = routes[`${method} ${url.split('?')[0]}`];
      if (route === undefined) response.writeHead(404).end();
      else if (typeof route === 'function') route(entry, response);
      else if ('json' in route) response.end(JSON.stringify(route.json));
      else response.writeHead(route.status).end(route.text);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    requests,
    address,
    run: (argv, options = {}) => run(argv, { ...options, env: { CONSUL_HTTP_ADDR: address, ...options.env } }),
    async close() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
