/** The account on the tests' workstation. It is not root, and has the awk and the tar of BSD, as on macOS. */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { dockerConfigDir } from '../../helpers/engine/engine-programs.ts';
import { dockerEnv } from './machine.ts';

/** The ID of Debian's unprivileged user and group. SSH needs a user that /etc/passwd lists. */
const id = 65_534;
const bsdPrograms = { awk: '/usr/bin/original-awk', tar: '/usr/bin/bsdtar' };
/** With these options, the user can read a checkout or a Node.js in another user's private home directory. */
const readEverything = [
  '--securebits=+no_setuid_fixup',
  '--inh-caps=+dac_read_search',
  '--ambient-caps=+dac_read_search',
];

export class WorkstationAccount {
  /** The first directory of the user's PATH. */
  readonly bin: string;
  readonly env: NodeJS.ProcessEnv;
  /** The command prefix that runs a program as the user. */
  readonly prefix: readonly string[];

  constructor(home: string, dockerHost: string) {
    this.bin = join(home, 'bin');
    const dockerConfig = join(home, '.docker');
    for (const directory of [this.bin, dockerConfig]) mkdirSync(directory, { recursive: true });
    for (const [name, path] of Object.entries(bsdPrograms)) symlinkSync(path, join(this.bin, name));
    symlinkSync(join(dockerConfigDir, 'cli-plugins'), join(dockerConfig, 'cli-plugins'));
    // Git refuses the checkout otherwise, because it belongs to root.
    writeFileSync(join(home, '.gitconfig'), '[safe]\ndirectory = *\n');
    this.env = {
      ...dockerEnv,
      PATH: `${this.bin}:${(dockerEnv as NodeJS.ProcessEnv)['PATH']}`,
      HOME: home,
      SHELL: '/bin/sh',
      DOCKER_HOST: dockerHost,
      DOCKER_CONFIG: dockerConfig,
      // Some tests select a version of Compose through a DOCKER_CONFIG that the user cannot write.
      BUILDX_CONFIG: join(dockerConfig, 'buildx'),
    };
    const user = [`--reuid=${id}`, `--regid=${id}`, `--groups=${shareSocket(dockerHost) ?? id}`];
    const canRead = spawnSync('setpriv', [...user, 'ls', import.meta.dirname, process.execPath]).status === 0;
    this.prefix = ['setpriv', ...user, ...(canRead ? [] : readEverything)];
  }

  /** Gives the user the files that a test has written as root. */
  takeOwnership(directories: readonly string[]): void {
    // A file of a concurrent command may disappear meanwhile, so the exit code means nothing.
    spawnSync('chown', ['-Rh', '--from=0', `${id}:${id}`, ...directories]);
  }
}

/** Lets other users reach the socket of a test's engine. Returns its group, or undefined if no engine runs. */
function shareSocket(dockerHost: string): number | undefined {
  const socket = dockerHost.replace('unix://', '');
  const group = statSync(socket, { throwIfNoEntry: false })?.gid;
  const engineDirectory = dirname(dirname(socket));
  if (group !== undefined) chmodSync(engineDirectory, statSync(engineDirectory).mode | 0o001);
  return group;
}
