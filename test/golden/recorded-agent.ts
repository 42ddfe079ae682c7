// Starts an agent with the configuration of the Consul agent from which the CLI output was recorded. The agent uses
// free loopback ports and has a folder for the files that commands use. This file also normalizes output for comparison
// with the recordings.
import { type ChildProcess, execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { AgentLauncher } from '../helpers/agents/agent-launcher.ts';
import { freePort } from '../helpers/free-ports.mjs';
import type { Capture } from '../helpers/golden/cli-capture.ts';

const program = resolve(import.meta.dirname, '../../dist/portolan.js');
export const built = existsSync(program);

/** The timeout for the first output of a command, in ms. */
const firstOutputMs = 45_000;

/** The ports that the recordings used. */
const recordedPorts = { http: 8500, dns: 8600, server: 8300, serf_lan: 8301, serf_wan: 8302 } as const;

export interface Outcome {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Returns the command line of a capture. An `exec` that expects responses gets a longer `-wait` than the recorded one,
 * because the command ends after that time without a response, and a busy agent can need more than 500 ms.
 */
function withLongExecWait({ argv, stdout }: Capture): readonly string[] {
  if (argv[0] !== 'exec' || !stdout.text.includes('finished with exit code')) return argv;
  return ['exec', '-wait=6s', ...argv.slice(1).filter((word) => !word.startsWith('-wait='))];
}

export class RecordedAgent extends AgentLauncher {
  readonly dir: string;
  readonly process: ChildProcess;
  readonly #ports: Readonly<Record<string, number>>;

  private constructor(dir: string, ports: Readonly<Record<string, number>>, mode: readonly string[]) {
    super();
    this.dir = dir;
    this.#ports = ports;
    const command = [process.execPath, program, 'agent', ...mode, '-config-file', join(dir, 'agent.json')];
    this.process = this.spawn(command, { cwd: dir });
  }

  /** Starts `srv-1` and resolves when it is the leader. */
  static async start(settings: Readonly<Record<string, unknown>>): Promise<RecordedAgent> {
    const dir = mkdtempSync(join(tmpdir(), 'portolan-cli-agent-'));
    const ports: Record<string, number> = { grpc: -1 };
    for (const name of Object.keys(recordedPorts)) ports[name] = await freePort();
    const config = {
      node_name: 'srv-1',
      node_id: '11111111-1111-1111-1111-111111111111',
      bind_addr: '127.0.0.1',
      node_meta: { rack: 'a' },
      ports,
      disable_update_check: true,
      log_level: 'warn',
      ...settings,
    };
    writeFileSync(join(dir, 'agent.json'), JSON.stringify(config));
    const agent = new RecordedAgent(dir, ports, ['-dev']);
    await agent.#until('/v1/status/leader', (text) => text.length > '""'.length + 1);
    return agent;
  }

  /** Starts a client agent with the same ports at another address, and resolves when it is in this server's catalog. */
  async startClient(
    node: string,
    address: string,
    settings: Readonly<Record<string, unknown>>,
  ): Promise<RecordedAgent> {
    const dir = mkdtempSync(join(tmpdir(), 'portolan-cli-client-'));
    const config = {
      node_name: node,
      bind_addr: address,
      client_addr: address,
      data_dir: join(dir, 'data'),
      ports: this.#ports,
      retry_join: [`127.0.0.1:${this.#ports['serf_lan']}`],
      disable_update_check: true,
      log_level: 'warn',
      ...settings,
    };
    writeFileSync(join(dir, 'agent.json'), JSON.stringify(config));
    const agent = new RecordedAgent(dir, this.#ports, []);
    await this.#until('/v1/catalog/nodes', (text) => text.includes(`"${node}"`));
    return agent;
  }

  /** Resolves when this agent's member list satisfies the predicate. */
  untilMembers(
    predicate: (members: readonly { readonly Name: string; readonly Status: number }[]) => boolean,
  ): Promise<void> {
    return this.#until('/v1/agent/members', (text) => predicate(JSON.parse(text || '[]') as never));
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(this.dir, name), content);
  }

  get address(): string {
    return `127.0.0.1:${this.#ports['http']}`;
  }

  async put(path: string, body: unknown): Promise<unknown> {
    const response = await fetch(`http://${this.address}${path}`, { method: 'PUT', body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    return text === '' ? null : JSON.parse(text);
  }

  /** Polls `path` until `ready` returns true. Only a broken agent reaches the timeout. */
  #until(path: string, ready: (text: string) => boolean): Promise<void> {
    return this.waitUntilReady(path, async () => {
      const text = await fetch(`http://${this.address}${path}`).then(
        (response) => (response.ok ? response.text() : ''),
        () => '',
      );
      return ready(text);
    });
  }

  untilRegistered(): Promise<void> {
    return this.#until('/v1/catalog/nodes', (text) => text.includes('srv-1'));
  }

  /** Runs a capture's command in the agent's folder and masks the variable parts of the output. */
  async run(capture: Capture): Promise<Outcome> {
    const { raw: _, ...outcome } = await this.runRaw(capture);
    return outcome;
  }

  /** Like {@link run}, but also returns the unmodified stdout. */
  runRaw(capture: Capture): Promise<Outcome & { readonly raw: string }> {
    const withActualPort = (text: string): string =>
      text.replace(/(127\.0\.0\.[1-3]):8500/, `$1:${this.#ports['http']}`);
    const named = Object.fromEntries(
      Object.entries(capture.env).map(([name, value]) => [name, withActualPort(value ?? '')]),
    );
    const env = { PATH: process.env['PATH'], CONSUL_HTTP_ADDR: this.address, ...named };
    return new Promise((done) => {
      const child = execFile(
        process.execPath,
        [program, ...withLongExecWait(capture).map(withActualPort)],
        { cwd: this.dir, env },
        (error, stdout, stderr) =>
          done({
            exit: error === null ? 0 : Number(error.code),
            stdout: this.#asRecorded(stdout),
            stderr: this.#asRecorded(stderr),
            raw: stdout,
          }),
      );
      // Ignore write errors, because a command that does not read stdin may already have exited.
      child.stdin!.on('error', () => undefined);
      child.stdin!.end(capture.stdin);
      if (capture.interruptMs !== undefined) {
        // The interrupt delay starts at the command's first output. Otherwise a busy machine could interrupt the
        // command before it has started.
        const interrupt = (): boolean => child.kill('SIGINT');
        let timer = setTimeout(interrupt, firstOutputMs);
        // A command that fails exits by itself, and a signal during a slow exit would replace its exit code.
        for (const stream of capture.exit === 0 ? [child.stdout!, child.stderr!] : []) {
          stream.once('data', () => {
            clearTimeout(timer);
            if (child.exitCode === null) timer = setTimeout(interrupt, capture.interruptMs);
          });
        }
        child.once('exit', () => clearTimeout(timer));
      }
    });
  }

  /** Replaces this agent's ports with the recorded ones, and masks IDs, times and other variable parts. */
  #asRecorded(text: string): string {
    let result = text;
    for (const [name, port] of Object.entries(recordedPorts)) {
      result = result.replaceAll(new RegExp(`\\b${this.#ports[name]}\\b`, 'g'), String(port));
    }
    return maskVariableParts(result.replaceAll('portolan', 'consul'));
  }

  async stop(): Promise<void> {
    await this.kill();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/**
 * Returns the exit code and output that were recorded from Consul. IDs, times and other variable parts are masked, as
 * in {@link RecordedAgent.run}.
 */
export function recordedOutcome({ exit, stdout, stderr }: Capture): Outcome {
  return { exit, stdout: maskVariableParts(stdout.text), stderr: maskVariableParts(stderr.text) };
}

/**
 * Masks the parts of the output that vary: IDs, times, indexes and hashes. It also masks the list of expected tokens in
 * a filter syntax error, because Consul's list depends on its parser generator.
 */
export function maskVariableParts(text: string): string {
  return text
    .replaceAll(/^((?:Create|Modify)Index +)\d+$/gm, '$1N')
    .replaceAll(/^(\s+"(?:Create|Modify)Index": |\s+"LTime": )\d+/gm, '$1N')
    .replaceAll(/(?!([1-3])\1{7})[\da-f]{8}-[\da-f]{4}-[\da-f]{4}-[\da-f]{4}-[\da-f]{12}/g, '…')
    .replaceAll('<management token>', '…')
    .replaceAll(/("Hash": ").*"/g, '$1…"')
    .replaceAll(/(reset index: )\d+/g, '$1N')
    .replaceAll(/\d{4}-\d\d-\d\d[ T][\d:.]+(Z| \+0000 UTC)/g, '…')
    .replaceAll(/^(Created At: +).+$/gm, '$1…')
    .replaceAll(/(Completed in )[\d.]+/g, '$1…')
    .replaceAll(/(no match found, expected: ).*\)$/gm, '$1…)');
}
