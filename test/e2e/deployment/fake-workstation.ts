/** Runs deploy/cluster.sh with a `docker` that passes each command to a function. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const script = join(import.meta.dirname, '../../../deploy/cluster.sh');

/** Sends the input and the arguments, and receives the exit code and the output. Each ends with a control character. */
const docker = String.raw`exec 9<>"/dev/tcp/127.0.0.1/$FAKE_PORT"
input=''
[[ "$*" != *'exec -i'* && "$*" != run* && "$*" != *' -f - '* ]] || input=$(</dev/stdin)
printf -v request '%s\001' "$input" "$@"
printf '%s\002' "$request" >&9
{ read -r code && IFS= read -r -d '' output || true; } <&9
if [ "$code" = 0 ]; then printf %s "$output"; else echo "$output" >&2; fi
exit "$code"
`;

/** The host `dead` does not respond. */
const ssh = '#!/bin/sh\ncase "$*" in *" dead "*) exit 255 ;; esac\n';

export class FakeWorkstation {
  readonly directory = mkdtempSync(join(tmpdir(), 'portolan-workstation-'));
  /** Returns the output of a Docker command, or throws. */
  docker: (args: readonly string[], input: string) => string = () => '';
  #child: ChildProcess | undefined;

  readonly #server = createServer((socket) => {
    let request = '';
    socket.on('error', () => {});
    socket.on('data', (chunk) => {
      request += chunk;
      if (!request.endsWith('\u0002')) return;
      const [input = '', ...args] = request.split('\u0001').slice(0, -1);
      try {
        socket.end(`0\n${this.docker(args, input)}`);
      } catch (error) {
        const { exitCode = 1, message } = error as Error & { exitCode?: number };
        socket.end(`${exitCode}\n${message}`);
      }
    });
  });

  /** The directory has only what a CI job has. */
  async start(): Promise<void> {
    mkdirSync(join(this.directory, 'secrets'));
    writeFileSync(join(this.directory, 'hosts'), 'a server\n');
    writeFileSync(join(this.directory, 'secrets/deploy.token'), 'token\n');
    for (const [name, text] of Object.entries({ docker: `#!/usr/bin/env bash\n${docker}`, ssh })) {
      writeFileSync(join(this.directory, name), text, { mode: 0o755 });
    }
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
  }

  async run(command: string, variables: NodeJS.ProcessEnv = {}): Promise<{ code: number; output: string }> {
    const env = {
      PATH: `${this.directory}:${process.env['PATH']}`,
      FAKE_PORT: String((this.#server.address() as AddressInfo).port),
      PORTOLAN_CLUSTER_DIR: this.directory,
      PORTOLAN_TIMEOUT: '0',
      // A function saves the start of a program for each of the many Docker commands.
      'BASH_FUNC_docker%%': `() { (${docker}) }`,
      ...variables,
    };
    const child = spawn(script, command.split(' '), {
      cwd: this.directory,
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#child = child;
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
    const [code] = await once(child, 'close');
    return { code, output };
  }

  /** Signals the script's process group as a terminal does, and closes its output as an interrupted `tee` does. */
  interrupt(signal: NodeJS.Signals): void {
    this.#child!.stdout!.destroy();
    this.#child!.stderr!.destroy();
    process.kill(-this.#child!.pid!, signal);
  }

  /** Ends the script's own process, and leaves those that it has started. */
  kill(): void {
    this.#child!.kill('SIGKILL');
  }

  close(): void {
    this.#server.close();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
