/** The reader of the cluster tutorial: a terminal with Docker, whose `ssh` and `scp` reach the simulated hosts. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { commandBlocks } from '../../manual/blocks.mjs';
import { dockerEnv } from './machine.ts';

const run = promisify(execFile);

/** Replaces `ssh`. It runs the command in the home directory of the machine with the given address. */
const ssh = `#!/bin/sh
while :; do
  case $1 in
    -o) shift 2 ;;
    -*) shift ;;
    *) break ;;
  esac
done
machine=$MACHINES/$1
shift
DOCKER_HOST= exec nsenter --target="$(cat "$machine/pid")" --net --uts --pid --mount sh -c "cd $machine/home; $*"
`;
/** Replaces `scp -rp DIRECTORY HOST:`. The copy belongs to an ordinary user, as it does after a login. */
const scp = `#!/bin/sh
home=$MACHINES/\${3%:}/home
cp -rp "$2" "$home" && chown -R 1000:1000 "$home/$2"
`;

export interface WorkstationOptions {
  readonly directory: string;
  /** The directory with the disk of each machine, named by its address. */
  readonly machines: string;
  readonly dockerHost: string;
  readonly repository: string;
}

export class Workstation {
  readonly #state: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #tutorial: string;

  constructor({ directory, machines, dockerHost, repository }: WorkstationOptions) {
    const bin = join(directory, 'bin');
    mkdirSync(bin, { recursive: true });
    for (const [name, script] of Object.entries({ ssh, scp })) writeFileSync(join(bin, name), script, { mode: 0o755 });
    this.#state = join(directory, 'shell-state');
    writeFileSync(this.#state, `cd '${repository}'\n`);
    const PATH = `${bin}:${(dockerEnv as NodeJS.ProcessEnv)['PATH']}`;
    this.#env = { ...dockerEnv, PATH, HOME: directory, MACHINES: machines, DOCKER_HOST: dockerHost };
    this.#tutorial = readFileSync(join(repository, 'docs/tutorial-cluster.md'), 'utf8');
  }

  /** Runs commands with the variables, functions and directory that earlier commands left, and stops at an error. */
  async type(commands: string, timeoutMs = 300_000): Promise<string> {
    const save = `{ declare -p hosts host shop CONSUL_HTTP_TOKEN 2>/dev/null || true; declare -f; echo "cd '$PWD'"; }`;
    const script = `. '${this.#state}'\n${commands}\n${save} >'${this.#state}'`;
    const running = run('bash', ['-eo', 'pipefail', '-c', script], { env: this.#env, timeout: timeoutMs });
    running.child.stdin?.end();
    try {
      return (await running).stdout.trim();
    } catch (error) {
      const { stdout, stderr } = error as { stdout: string; stderr: string };
      throw new Error(`${commands}\nfailed:\n${stdout.slice(-4000)}${stderr.slice(-4000)}`, { cause: error });
    }
  }

  /** Returns one command block of a numbered step of the tutorial. */
  commandsOf(step: number, block = 0): string {
    const section = this.#tutorial.split(/^## /m).find((text) => text.startsWith(`${step}. `))!;
    return commandBlocks(section)[block]!.code;
  }

  follow(step: number, block = 0): Promise<string> {
    return this.type(this.commandsOf(step, block));
  }
}
