/** Starts `serf-member.ts` as a child process and sends commands to it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { build } from 'esbuild';
import { memberStatus } from '../../../src/base/model/index.ts';
import type { PeerMember } from './gossip-peers.ts';

const root = join(import.meta.dirname, '../../..');
const bundle = join(root, '.cache/interop/serf-member.mjs');

export interface MemberConfig {
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly tags: Readonly<Record<string, string>>;
  /** Selects the timings and limits of a Serf or a Consul agent. */
  readonly settings: 'serf' | 'consul';
  /** The Base64 gossip key. Setting it enables encryption. */
  readonly key?: string;
  /** The path of the Serf snapshot that is used to rejoin the pool. */
  readonly snapshot?: string;
}

export type MemberCommand =
  | { readonly op: 'members' | 'leave' | 'events' | 'keys' }
  | { readonly op: 'join'; readonly addresses: readonly string[] }
  | { readonly op: 'forceLeave' | 'hasCoordinate'; readonly name: string }
  | { readonly op: 'tags'; readonly tags: Readonly<Record<string, string>> }
  | { readonly op: 'event'; readonly name: string; readonly payload: string | readonly number[] }
  | {
      readonly op: 'query';
      readonly name: string;
      readonly payload: string;
      readonly tags?: Readonly<Record<string, string>>;
    }
  | { readonly op: 'key'; readonly action: 'install' | 'use' | 'remove'; readonly key: string };

interface MemberResponse {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

const statusNames: readonly string[] = Object.entries(memberStatus)
  .toSorted(([, a], [, b]) => a - b)
  .map(([name]) => name);

let built: Promise<unknown> | undefined;

export class PortolanMemberProcess {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (response: MemberResponse) => void>();
  #lastId = 0;
  #log = '';

  /** @param enter a command prefix that enters the member's network namespace. */
  static async start(config: MemberConfig, enter: readonly string[] = []): Promise<PortolanMemberProcess> {
    built ??= build({
      absWorkingDir: root,
      entryPoints: ['test/interop/support/serf-member.ts'],
      outfile: bundle,
      bundle: true,
      platform: 'node',
      format: 'esm',
      target: 'node26',
      packages: 'external',
      logLevel: 'warning',
    });
    await built;
    const member = new PortolanMemberProcess(config, enter);
    const response = await member.#awaitResponse(0);
    if (response.error !== undefined) throw new Error(`${config.name}: ${response.error}\n${member.log}`);
    return member;
  }

  private constructor(config: MemberConfig, enter: readonly string[]) {
    this.name = config.name;
    const [file, ...rest] = [...enter, process.execPath, bundle, JSON.stringify(config)];
    this.#child = spawn(file, rest, { stdio: ['pipe', 'pipe', 'pipe'] });
    this.#child.stderr!.on('data', (chunk: Buffer) => (this.#log += chunk.toString()));
    this.#child.stdin!.on('error', () => {});
    this.#child.once('exit', (code) => {
      for (const [id, settle] of this.#waiting) settle({ id, error: `the process ended with ${code}` });
    });
    createInterface({ input: this.#child.stdout! }).on('line', (line) => {
      const response = JSON.parse(line) as MemberResponse;
      this.#waiting.get(response.id)?.(response);
    });
  }

  get log(): string {
    return this.#log;
  }

  get exitCode(): number | null {
    return this.#child.exitCode;
  }

  /** @throws Error with the member's error text if the command fails. */
  async send<T>(command: MemberCommand): Promise<T> {
    if (this.#hasExited) throw new Error(`${this.name} has ended`);
    const id = ++this.#lastId;
    const pending = this.#awaitResponse(id);
    this.#child.stdin!.write(`${JSON.stringify({ id, command })}\n`);
    const { error, result } = await pending;
    if (error !== undefined) throw new Error(`${this.name}: ${command.op}: ${error}`);
    return result as T;
  }

  async members(): Promise<readonly PeerMember[]> {
    const members = await this.send<
      { readonly name: string; readonly status: number; readonly tags: PeerMember['tags'] }[]
    >({ op: 'members' });
    return members.map(({ name, status, tags }) => ({ name, status: statusNames[status]!, tags }));
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    if (this.#hasExited) return;
    const exited = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exited;
  }

  get #hasExited(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  #awaitResponse(id: number): Promise<MemberResponse> {
    return new Promise((resolve) => {
      this.#waiting.set(id, (response) => {
        this.#waiting.delete(id);
        resolve(response);
      });
    });
  }
}
