/** A Docker host whose agent runs from the image, with the manual's command for a single host. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { AgentProblem, VirtualAddress } from '../../../src/base/model/index.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { runIn } from '../support/router.ts';
import { type BuildEngine, repository } from '../../helpers/engine/images/base-images.ts';

const page = readFileSync(join(repository, 'docs/installation.md'), 'utf8');
const section = page.split('### An agent with calls by name\n')[1]!;
const [, documentedOptions = ''] = /^docker run -d ([^`]*?)\n {2}portolan agent/m.exec(section) ?? [];

export class Host {
  readonly name: string;
  readonly build: BuildEngine;
  /** The gateway of the default bridge, where the agent serves DNS. */
  readonly gateway: string;

  constructor(name: string, build: BuildEngine) {
    this.name = name;
    this.build = build;
    this.gateway = build.engine.hostAddress.replace(/^10\.213\.(\d+)\.2$/, '10.214.$1.1');
  }

  get address(): string {
    return this.build.engine.hostAddress;
  }

  docker(...args: readonly string[]): Promise<string> {
    return this.build.engine.docker(...args);
  }

  /** Runs a command on the host itself. */
  run(...command: readonly string[]): Promise<string> {
    return runIn(this.build.engine.netns, ...command);
  }

  /** Starts a container that uses the agent as its resolver. */
  start(name: string, ...args: readonly string[]): Promise<string> {
    return this.docker('run', '-d', `--name=${name}`, `--dns=${this.gateway}`, ...args);
  }

  /** @param resolver the host's own resolver. */
  async startAgent(resolver: string, args: readonly string[], options = documentedOptions): Promise<void> {
    const words = options
      .replace('/var/run:', `${this.build.socketDir}:`)
      // The test engine shares this machine's file, so `--dns` stands for the host's resolver.
      .replace('-v /etc/resolv.conf:/host/etc/resolv.conf:ro', '')
      .split(/[\s\\]+/)
      .filter(Boolean);
    const flags = ['-registrator', '-virtual-addresses', '-container-dns', `-node=${this.name}`, ...args];
    await this.docker('run', '-d', `--dns=${resolver}`, '--no-healthcheck', ...words, 'portolan', 'agent', ...flags);
    await this.untilServing();
  }

  async untilServing(): Promise<void> {
    let log = '';
    const isServing = (): Promise<unknown> =>
      this.problems().catch(async () => void (log = await this.build.cli(['logs', 'portolan'])));
    await waitUntil(() => `the agent of ${this.name}\n${log}`, isServing, 120_000);
  }

  portolan(...args: readonly string[]): Promise<string> {
    return this.docker('exec', 'portolan', 'portolan', ...args);
  }

  async api(path: string, ...curlArgs: readonly string[]): Promise<string> {
    return this.run('curl', '-sSf', '--noproxy', '*', ...curlArgs, `http://127.0.0.1:8500/v1/${path}`);
  }

  async problems(): Promise<readonly AgentProblem[]> {
    return JSON.parse(await this.api('agent/problems')).problems;
  }

  async virtual(name: string): Promise<VirtualAddress | undefined> {
    const all: readonly VirtualAddress[] = JSON.parse(await this.api('agent/virtual-addresses')).addresses;
    return all.find((each) => each.name === `${name}.virtual.consul`);
  }

  /** Looks up a name until it has an address, and waits for the given number of healthy instances. */
  async resolve(name: string, instances = 1): Promise<string> {
    const address = await waitUntil(
      `${name} on ${this.name}`,
      async () => (await this.dig(`${name}.virtual.consul`, '+short')) || false,
    );
    await waitUntil(
      `the instances of ${name}`,
      async () => (await this.virtual(name))?.instances?.length === instances,
    );
    return address;
  }

  dig(...args: readonly string[]): Promise<string> {
    return this.run('dig', `@${this.gateway}`, '+tries=1', '+time=10', ...args);
  }

  /** Requests a URL from a container, or from the host if `from` is "". Returns the body or the error. */
  fetch(from: string, url: string): Promise<string> {
    const wget = ['busybox', 'timeout', '10', 'busybox', 'wget', '-qO-', '-Y', 'off', url];
    const request = from === '' ? this.run(...wget) : this.docker('exec', from, ...wget);
    return request.catch((error: { stderr: string }) => error.stderr.trim());
  }
}
