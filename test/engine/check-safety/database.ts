/** Runs this machine's databases as the first process of a container, without an init process, as their images do. */
import { readdirSync } from 'node:fs';
import { expect, onTestFinished } from 'vitest';
import { type DatabaseKind, RowWriter } from '../../helpers/databases/row-writer.ts';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import { engineEnv } from '../../helpers/engine/engine-programs.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { importPrograms } from '../../helpers/engine/images/program-image.ts';

export const shells = ['busybox', 'dash', 'bash'] as const;
export type Shell = (typeof shells)[number];

interface Profile {
  readonly server: string;
  readonly clientArgs: readonly string[];
  /** A query that hangs after the command `block`, and succeeds after `unblock`. */
  readonly probe: string;
  readonly setUp: string;
  readonly block: string;
  readonly unblock: string;
  /** Matches the server's own processes and those of the writer. */
  readonly ownProcess: RegExp;
  /** The server logs this after each start and each recovery. */
  readonly readyMessage: RegExp;
}

export const profiles: Readonly<Record<DatabaseKind, Profile>> = {
  postgres: {
    server: 'gosu postgres initdb --no-sync /tmp/db && exec gosu postgres postgres -D /tmp/db -k /tmp',
    clientArgs: ['template1'],
    probe: 'psql -Atc "select 1, pg_sleep(s) from delay"',
    setUp: 'psql -c "create table delay as select 0 as s"',
    block: 'psql -c "update delay set s = 9999"',
    unblock: 'psql -c "update delay set s = 0"',
    // The writer uses another database than the probe, so that their backends have different titles.
    ownProcess: /^postgres: (?!postgres postgres)|^psql -XAtqw/,
    readyMessage: /ready to accept connections|reinitializing/g,
  },
  mariadb: {
    server: 'mkdir -p /tmp/db/app && exec mariadbd --user=root --datadir=/tmp/db --skip-grant-tables',
    clientArgs: ['app'],
    probe: 'mariadb app -Ne "select 1, sleep(s) from delay"',
    setUp: 'mariadb app -e "create table delay as select 0 as s"',
    block: 'mariadb app -e "update delay set s = 9999"',
    unblock: 'mariadb app -e "update delay set s = 0"',
    ownProcess: /^mariadb --batch/,
    readyMessage: /ready for connections|crash recovery/g,
  },
  redis: {
    server: 'exec redis-server --dir /tmp --appendonly yes',
    clientArgs: [],
    probe: 'redis-cli -e brpoplpush gate gate 0',
    setUp: 'redis-cli lpush gate 1',
    block: 'redis-cli del gate',
    unblock: 'redis-cli lpush gate 1',
    ownProcess: /^redis-cli --raw/,
    readyMessage: /Ready to accept connections/g,
  },
};

export async function importShellImages(docker: TestEngine): Promise<void> {
  const files = {
    'etc/pam.d/su': ['auth', 'account', 'session'].map((step) => `${step} required pam_permit.so\n`).join(''),
  };
  for (const shell of shells) await importPrograms(docker, `acme/${shell}`, { programs: [shell], shell, files });
}

export class Database {
  readonly id: string;
  readonly writer: RowWriter;
  readonly #docker: TestEngine;
  readonly #profile: Profile;

  private constructor(docker: TestEngine, id: string, profile: Profile, writer: RowWriter) {
    this.#docker = docker;
    this.id = id;
    this.#profile = profile;
    this.writer = writer;
  }

  /** Starts the database and its writer for the current test. The script /tmp/check runs the probe. */
  static async start(docker: TestEngine, kind: DatabaseKind, shell: Shell, ...flags: string[]): Promise<Database> {
    const profile = profiles[kind];
    const path = `/usr/lib/postgresql/${readdirSync('/usr/lib/postgresql')[0]}/bin:/usr/bin:/usr/sbin:/bin`;
    const variables = [`PATH=${path}`, 'PGHOST=/tmp', 'PGUSER=postgres', 'MYSQL_UNIX_PORT=/tmp/socket'];
    const id = await docker.run(
      ...flags,
      ...variables.map((variable) => `--env=${variable}`),
      ...withPrograms.filter((flag) => flag.startsWith('--volume')),
      ...[`acme/${shell}`, '/bin/sh', '-c', `chmod 1777 /tmp; ${profile.server}`],
    );
    onTestFinished(() => docker.api.kill(id));
    const prefix = ['docker', '-H', docker.host, 'exec', '-i', id];
    const writer = await RowWriter.start({ kind, prefix, clientArgs: profile.clientArgs, env: engineEnv(docker.kind) });
    onTestFinished(() => writer.stop());
    const database = new Database(docker, id, profile, writer);
    const script = `#!/bin/sh\n${profile.probe} || exit 2\necho well`;
    await database.run(`${profile.setUp} && echo '${script}' >/tmp/check && chmod +x /tmp/check`);
    return database;
  }

  run(script: string): Promise<string> {
    return this.#docker.api.exec(this.id, ['/bin/sh', '-c', script]);
  }

  /** Returns the command lines of the processes that checks have caused. A zombie is listed as `zombie NAME`. */
  async checkProcesses(): Promise<readonly string[]> {
    const table = await this.#docker.api.exec(this.id, ['/usr/bin/ps', '-eww', '-o', 'state=,args=']);
    return table
      .split('\n')
      .slice(1)
      .map((line) => (line.startsWith('Z') ? 'zombie ' : '') + line.slice(2))
      .filter((line) => !line.startsWith('/usr/bin/ps') && !this.#profile.ownProcess.test(line));
  }

  async expectUnharmed(): Promise<void> {
    await this.writer.waitForRows();
    expect(await this.writer.finish()).toMatchObject({ droppedConnections: [], missingRows: [] });
    const log = await this.#docker.api.logs(this.id);
    expect(log.match(this.#profile.readyMessage), log).toHaveLength(1);
  }
}
