/** Runs deploy/cluster.sh against hosts that are directories, with the fake programs in the folder `fake-hosts`. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';

const script = join(import.meta.dirname, '../../../deploy/cluster.sh');

export interface Network {
  /** The host's own addresses. The workstation logs in at the first one. */
  readonly addresses: readonly string[];
  /** The source address for each shell pattern of destinations. By default, it is always the first address. */
  readonly routes?: Readonly<Record<string, string>>;
  /** The addresses at which other hosts reach its SSH server. By default, they are its own. */
  readonly reachable?: readonly string[];
}

export class FakeHosts {
  readonly root = mkdtempSync(join(tmpdir(), 'portolan-fake-hosts-'));

  constructor() {
    for (const file of ['calls', 'members', 'names']) this.write(file, '');
    this.addHost('workstation', { addresses: ['198.51.100.1'] });
  }

  addHost(name: string, { addresses, routes, reachable }: Network = { addresses: [name] }): void {
    for (const folder of ['home', 'images']) mkdirSync(join(this.root, name, folder), { recursive: true });
    const lines = (each: readonly string[]): string => each.map((line) => `${line}\n`).join('');
    this.write(`${name}/addresses`, lines(addresses));
    this.write(`${name}/reachable`, lines(reachable ?? addresses));
    this.write(`${name}/routes`, lines(Object.entries(routes ?? { '*': addresses[0] }).map((pair) => pair.join(' '))));
  }

  /** Creates working hosts without a fixed address, and the workstation's files. */
  addCluster(secrets: Readonly<Record<string, 'server' | 'host'>>): void {
    for (const file of ['server.secret', 'host.secret', 'admin.token', 'deploy.token', 'viewer.token']) {
      this.write(`cluster/secrets/${file}`, `${file}\n`);
    }
    for (const [host, secret] of Object.entries(secrets)) {
      this.addHost(host);
      this.write(`${host}/home/agent/cluster.secret`, `${secret}.secret\n`);
      this.write(`${host}/home/agent/compose.yaml`, '');
      this.write(`${host}/container`, `${join(this.root, host, 'home/agent')}\n`);
      for (const file of ['image', 'images/portolan']) this.write(`${host}/${file}`, 'id-released\n');
      this.write(`${host}/leader`, '');
      this.append('cluster/hosts', `${host} ${secret}\n`);
      this.append('members', `node-${host} ${host}:8301 alive ${secret === 'server' ? 'server' : 'client'}\n`);
    }
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text);
  }

  append(path: string, text: string): void {
    this.write(path, (this.has(path) ? this.read(path) : '') + text);
  }

  read(path: string): string {
    return readFileSync(join(this.root, path), 'utf8');
  }

  has(path: string): boolean {
    return existsSync(join(this.root, path));
  }

  remove(path: string): void {
    rmSync(join(this.root, path), { recursive: true });
  }

  /** Returns the Docker commands that match a pattern. Each line starts with the host and the token. */
  calls(pattern: RegExp): readonly string[] {
    return this.read('calls')
      .split('\n')
      .filter((line) => pattern.test(line));
  }

  /** Starts the script in its own process group, as a terminal does. @param parent A command that starts the script. */
  start(args: readonly string[], variables: NodeJS.ProcessEnv = {}, parent: readonly string[] = []): ChildProcess {
    const env = {
      PATH: `${join(import.meta.dirname, 'fake-hosts')}:${process.env['PATH']}`,
      FAKE_ROOT: this.root,
      PORTOLAN_CLUSTER_DIR: join(this.root, 'cluster'),
      PORTOLAN_DRAIN_WAIT: '0',
      PORTOLAN_TIMEOUT: '0',
      ...variables,
    };
    const [program, ...words] = [...parent, script, ...args];
    return spawn(program!, words, { cwd: this.root, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  }

  async run(command: string, variables?: NodeJS.ProcessEnv): Promise<{ code: number; output: string }> {
    const child = this.start(command.split(' '), variables);
    let output = '';
    for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (chunk) => (output += chunk));
    const [code] = await once(child, 'close');
    return { code, output };
  }

  /** Runs a command that must succeed. @returns its output. */
  async succeeds(command: string, variables?: NodeJS.ProcessEnv): Promise<string> {
    const result = await this.run(command, variables);
    expect(result, result.output).toMatchObject({ code: 0 });
    return result.output;
  }

  /** Runs a command that must fail with a text. @returns its output. */
  async fails(command: string, text: string, variables?: NodeJS.ProcessEnv): Promise<string> {
    const result = await this.run(command, variables);
    expect(result).toEqual({ code: 1, output: expect.stringContaining(text) });
    return result.output;
  }

  close(): void {
    rmSync(this.root, { recursive: true, force: true });
  }
}
