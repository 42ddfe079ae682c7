/** Machines with Docker on one LAN, whose agents run from a bundle instead of an image. */
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { Machine, Switch } from '../production/machine.ts';
import { pollCommand } from './poll-command.ts';

/** How long an agent may take to start or to stop on a busy machine, in ms. */
const agentMsMax = 180_000;

export class AgentMachines {
  readonly directory = mkdtempSync(join(tmpdir(), 'portolan-machines-'));
  readonly #lan: Switch;
  readonly #machines: Machine[] = [];

  private constructor(lan: Switch) {
    this.#lan = lan;
  }

  static async create(): Promise<AgentMachines> {
    return new AgentMachines(await Switch.create());
  }

  /** Boots a machine that has the image `busybox`. */
  async add(name: string): Promise<Machine> {
    const address = `10.0.0.${11 + this.#machines.length}`;
    const machine = new Machine(this.#lan, { name, address, directory: join(this.directory, name), dockerdArgs: [] });
    this.#machines.push(machine);
    await machine.boot();
    await machine.docker('import', join(repository, '.cache/base-images/busybox-1.36.tar'), 'busybox');
    return machine;
  }

  async close(): Promise<void> {
    for (const machine of this.#machines.filter(({ isRunning }) => isRunning)) {
      // Removing the containers also removes their cgroups, which are outside of the machine's namespaces.
      await machine.sh('docker ps -aq | xargs -r docker rm -f').catch(() => undefined);
      await machine.cutPower();
    }
    await this.#lan.close();
    await rm(this.directory, { recursive: true, force: true });
  }
}

/** Starts or replaces the machine's agent, with the registrator and calls by name, and waits for its API. */
export async function startAgent(
  machine: Machine,
  bundle: string,
  flags: readonly string[],
  env: readonly string[] = [],
): Promise<void> {
  const isRunning = 'test -e agent.pid && kill $(cat agent.pid) 2>/dev/null && echo running || true';
  if ((await machine.sh(isRunning)) !== '') {
    const hasEnded = async (): Promise<boolean> => (await machine.sh('ls -d /proc/$(cat agent.pid) || true')) === '';
    await pollCommand(`the end of the agent on ${machine.name}`, hasEnded, agentMsMax);
  }
  const common = ['-data-dir=data', `-bind=${machine.address}`, '-registrator', '-virtual-addresses'];
  const command = [...env, process.execPath, bundle, 'agent', ...common, '-hcl=leave_on_terminate = false', ...flags];
  await machine.sh('env "$@" >>agent.log 2>&1 & echo $! >agent.pid', ...command);
  const hasApi = (): Promise<boolean> => curl(machine, 'http://127.0.0.1:8500/v1/status/leader').then(Boolean);
  await pollCommand(`the agent on ${machine.name}`, hasApi, agentMsMax);
}

/** Returns the body of the response, or "" if there is none. */
export function curl(machine: Machine, ...args: readonly string[]): Promise<string> {
  return machine.sh(`curl -s --noproxy '*' -m 20 "$@" || true`, ...args);
}

/** Returns the arguments of `docker run` for a web server on port 80 whose page has this text. */
export function webServer(text: string, listen = '80'): readonly string[] {
  return ['busybox', 'sh', '-c', `echo ${text} >/tmp/index.html; exec httpd -f -vv -p ${listen} -h /tmp`];
}
