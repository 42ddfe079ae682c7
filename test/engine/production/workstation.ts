/**
 * The reader of the manual: a terminal with Docker that reaches the hosts over SSH. It starts in a clone of the
 * repository. Its home directory has a space in its name, and each login prints a warning.
 */
import { type ChildProcessWithoutNullStreams, execFile, execFileSync, spawn } from 'node:child_process';
import { chownSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { installPackage } from '../../helpers/installed-package.ts';
import { commandBlocks } from '../../helpers/manual-blocks.mjs';
import { pasteIntoZsh } from '../../helpers/zsh.ts';
import { dockerEnv, Machine, type MachineOptions, type Switch } from './machine.ts';
import { WorkstationAccount } from './workstation-account.ts';

const run = promisify(execFile);
const bash = ['bash', '-eo', 'pipefail', '-c'];

/** The ordinary user that the workstation logs in as. Its group owns each host's Docker socket. */
const login = { name: 'operator', id: 22_022 };
const dockerPath = (dockerEnv as NodeJS.ProcessEnv)['PATH'];
/** A host's login prints this variable of the workstation, as Bash warns of a forwarded locale that the host lacks. */
const warningVariable = 'TEST_LOGIN_WARNING';
const loginWarning = 'bash: warning: setlocale: LC_ALL: cannot change locale (en_US.UTF-8)';
/** The command prefix for the script of a release, which may need a silent login and a recent Bash. */
export const asReleased = `${warningVariable}= /bin/bash`;

export interface WorkstationOptions {
  /** The home directory has this path, followed by " home". */
  readonly directory: string;
  /** A directory outside the home directory whose files belong to the user. */
  readonly projects?: string;
  readonly lan: Switch;
  readonly dockerHost: string;
  readonly repository: string;
  /** The address at which SSH logs in to a host, if that differs from its name. */
  readonly hostNames?: Readonly<Record<string, string>>;
}

export class Workstation {
  /** The directory in which deploy/cluster.sh keeps the secrets and the list of hosts. */
  readonly clusterDirectory: string;
  /** The private key of the user. The hosts also use it as their host key. */
  readonly key: string;
  /** The command prefix that runs a program on the LAN. */
  readonly onLan: readonly [string, ...string[]];
  readonly #repository: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #account: WorkstationAccount;
  readonly #ownDirectories: readonly string[];
  #workingDirectory: string;

  constructor({ directory, projects, lan, dockerHost, repository, hostNames = {} }: WorkstationOptions) {
    const home = `${directory} home`;
    this.clusterDirectory = join(home, 'cluster');
    this.key = join(home, 'key');
    this.onLan = ['nsenter', `--target=${lan.pid}`, '--net'];
    this.#repository = repository;
    this.#workingDirectory = repository;
    this.#account = new WorkstationAccount(home, dockerHost);
    this.#ownDirectories = projects === undefined ? [home] : [home, projects];
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', this.key]);
    writeFileSync(join(home, 'known_hosts'), `* ${readFileSync(`${this.key}.pub`, 'utf8')}`);
    const settings = [
      `User ${login.name}`,
      `IdentityFile "${this.key}"`,
      `UserKnownHostsFile "${home}/known_hosts"`,
      `SendEnv ${warningVariable}`,
      'BatchMode yes',
      // The default key exchange takes several times as much CPU time.
      'KexAlgorithms curve25519-sha256',
      ...Object.entries(hostNames).map(([name, address]) => `Host ${name}\nHostName ${address}`),
    ];
    writeFileSync(join(home, 'ssh_config'), settings.join('\n'));
    // ssh passes this path to the command for a jump host without quotes, so it must have no space.
    const configuration = `${directory}.ssh_config`;
    symlinkSync(join(home, 'ssh_config'), configuration);
    // The wrapper is needed because ssh ignores $HOME when it looks for its configuration.
    const ssh = `#!/bin/sh\nexec /usr/bin/ssh -F ${configuration} "$@"\n`;
    writeFileSync(join(this.#account.bin, 'ssh'), ssh, { mode: 0o755 });
    this.#env = {
      ...this.#account.env,
      [warningVariable]: loginWarning,
      // The callers' requests are short, so a drain need not take the default 10 s.
      PORTOLAN_DRAIN_WAIT: '1',
    };
  }

  /** Runs commands in Bash and stops at the first error. @returns their standard output. */
  type(commands: string, timeoutMs?: number): Promise<string> {
    return this.#run(bash, commands, timeoutMs);
  }

  /** Like {@link type}, in an interactive zsh. Use it for the commands of the manual and of printed advice. */
  paste(commands: string): Promise<string> {
    return this.#run([pasteIntoZsh], commands);
  }

  async #run(shell: readonly string[], commands: string, timeoutMs = 600_000): Promise<string> {
    const options = { cwd: this.#workingDirectory, env: this.#env, timeout: timeoutMs };
    const running = run(...this.#prepareShell(shell, commands), options);
    running.child.stdin?.end();
    try {
      return (await running).stdout.trim();
    } catch (error) {
      const { stdout, stderr } = error as { stdout: string; stderr: string };
      throw new Error(`${commands}\nfailed:\n${stdout.slice(-4000)}${stderr.slice(-4000)}`, { cause: error });
    }
  }

  /** Starts commands in a new process group, for a test that sends them input or signals. */
  start(commands: string): ChildProcessWithoutNullStreams {
    return spawn(...this.#prepareShell(bash, commands), {
      cwd: this.#workingDirectory,
      env: this.#env,
      detached: true,
    });
  }

  /** Installs the command `portolan` from the package, and changes from the clone to an empty directory. */
  async installCommand(directory: string): Promise<void> {
    const { bin } = await installPackage(directory);
    this.#env['PATH'] = `${bin}:${this.#env['PATH']}`;
    this.#env['npm_config_prefix'] = dirname(bin);
    this.#workingDirectory = join(this.#env['HOME']!, 'work');
    mkdirSync(this.#workingDirectory);
  }

  /** Makes deploy/cluster.sh install the image `portolan` that the engine already has, which saves a build. */
  skipBuilds(): void {
    this.#env['PORTOLAN_IMAGE'] = 'portolan';
  }

  /** Returns one command block below a heading of a page in docs/. The heading is identified by its beginning. */
  printedCommandsOf(page: string, heading: string, block = 0): string {
    const text = readFileSync(join(this.#repository, 'docs', page), 'utf8');
    const section = text.split(/^## /m).find((each) => each.startsWith(heading))!;
    return commandBlocks(section)[block]!.code;
  }

  /** Returns a command block for a clone, with deploy/cluster.sh in place of the installed command. */
  scriptCommandsOf(page: string, heading: string, block = 0): string {
    const installedCommand = /\bportolan (?:host |app |(?=deploy\b))/g;
    return this.printedCommandsOf(page, heading, block).replaceAll(installedCommand, 'deploy/cluster.sh ');
  }

  /** Runs one command block of a numbered step of the cluster tutorial. It needs {@link installCommand}. */
  follow(step: number, block = 0): Promise<string> {
    return this.paste(this.printedCommandsOf('optional/hosts.md', `${step}. `, block));
  }

  #prepareShell(shell: readonly string[], commands: string): [program: string, args: string[]] {
    this.#account.takeOwnership(this.#ownDirectories);
    const [program, ...args] = [...this.onLan, ...this.#account.prefix];
    return [program, [...args, ...shell, commands]];
  }
}

/** A machine that runs an SSH server for the workstation. */
export class SshMachine extends Machine {
  constructor(lan: Switch, options: MachineOptions, { key }: Workstation) {
    super(lan, { ...options, dockerdArgs: [...options.dockerdArgs, `--group=${login.id}`] });
    const { directory } = options;
    chownSync(join(directory, 'home'), login.id, login.id);
    const account = `${login.name}:*:${login.id}:${login.id}::${directory}/home:/bin/sh\n`;
    writeFileSync(join(directory, 'passwd'), account + readFileSync('/etc/passwd', 'utf8'));
    mkdirSync(join(directory, 'home/.ssh'));
    writeFileSync(join(directory, 'home/.ssh/rc'), `[ -z "$${warningVariable}" ] || echo "$${warningVariable}" >&2\n`);
    const settings = [
      `HostKey "${key}"`,
      `AuthorizedKeysFile "${key}.pub"`,
      `AcceptEnv ${warningVariable}`,
      'StrictModes no',
      `SetEnv PATH=${dockerPath} DOCKER_CONFIG=${dockerEnv.DOCKER_CONFIG}`,
    ];
    writeFileSync(join(directory, 'sshd_config'), settings.join('\n'));
  }

  override async boot(): Promise<void> {
    await super.boot();
    await this.sh('mount --bind ../passwd /etc/passwd; mkdir /run/sshd; /usr/sbin/sshd -f "$PWD/../sshd_config"');
  }
}
