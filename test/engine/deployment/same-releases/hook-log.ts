/** Records the hooks that run. They call a web server, because a container's files are removed after `pre_stop`. */
import type { Machine } from '../../production/machine.ts';

export class HookLog {
  readonly address: string;
  readonly #machine: Machine;

  constructor(machine: Machine) {
    this.address = `${machine.address}:8080`;
    this.#machine = machine;
  }

  async start(): Promise<void> {
    await this.#machine.sh(`setsid busybox httpd -f -vv -p ${this.address} >>hooks.log 2>&1 &`);
  }

  /** Returns the requests for `/SERVICE/HOOK` since the last call. */
  async take(): Promise<readonly { readonly host: string; readonly service: string; readonly hook: string }[]> {
    const log = await this.#machine.sh('cat hooks.log; : >hooks.log');
    return [...log.matchAll(/^([\d.]+):\d+: url:\/([^/]+)\/(\S+)$/gm)].map(([, host, service, hook]) => ({
      host: host!,
      service: service!,
      hook: hook!,
    }));
  }
}
