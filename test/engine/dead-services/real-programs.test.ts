// With default settings, real databases enter DNS only once they listen, leave it when their command fails, and are
// unharmed. An agent on the host and one on a bridge watch them. It needs root and Docker 28.
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { listenersIn } from '../../../src/base/lib/index.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { withPrograms } from '../../helpers/engine/images/busybox-images.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { rabbitMqFlags, rabbitMqServerAfter } from '../check-safety/rabbitmq.ts';
import { placements, TwoAgents } from './two-agents.ts';

/** The timeouts of one wait and of a test, in ms. They only detect a hang. */
const waitMsMax = 400_000;
const timeout = 1_200_000;

const databaseFlags = () => [
  `--env=PATH=/usr/lib/postgresql/${readdirSync('/usr/lib/postgresql')[0]}/bin:/usr/bin:/usr/sbin:/bin`,
  ...['--env=PGUSER=postgres', '--env=MYSQL_UNIX_PORT=/tmp/socket'],
];

const programs = {
  postgres: {
    port: 5432,
    flags: databaseFlags,
    server: `gosu postgres initdb --no-sync /tmp/db && gosu postgres postgres -D /tmp/db -k /tmp -h '*'`,
    command: 'pg_isready -h 127.0.0.1',
    stop: 'gosu postgres pg_ctl stop -D /tmp/db',
    ready: /ready to accept connections/g,
    harm: /startup packet|reinitializing/,
  },
  mariadb: {
    port: 3306,
    flags: databaseFlags,
    server: 'mkdir /tmp/db; sleep 2; mariadbd --no-defaults --user=root --datadir=/tmp/db --skip-grant-tables',
    command: 'mariadb -h 127.0.0.1 -e status',
    stop: 'mariadb -h 127.0.0.1 -e shutdown',
    ready: /ready for connections/g,
    harm: /Aborted connection|crash recovery/,
  },
  redis: {
    port: 6379,
    flags: databaseFlags,
    server: 'sleep 2; redis-server --dir /tmp',
    command: 'redis-cli -e ping',
    stop: 'redis-cli shutdown nosave',
    ready: /Ready to accept connections/g,
    harm: /crashed/,
  },
  rabbitmq: {
    port: 5672,
    flags: rabbitMqFlags,
    // The pause is longer than the limit that the first run of a command has without the wait for a port.
    server: `sh -c '${rabbitMqServerAfter(15)}'`,
    command: 'rabbitmq-diagnostics -q ping',
    stop: 'rabbitmqctl stop',
    ready: /started TCP listener/g,
    harm: /eacces|closing AMQP connection/,
  },
};

async function observeStartAndFailure(agents: TwoAgents, program: keyof typeof programs, hasCommand: boolean) {
  const { port, flags, server, command, stop, ready, harm } = programs[program];
  const { engine } = agents;
  const name = `${program}-${hasCommand ? 'checked' : 'plain'}`;
  const id = await engine.run(
    ...[`--publish=${port}`, `--env=SERVICE_NAME=${name}`, ...flags()],
    ...(hasCommand ? [`--label=SERVICE_CHECK_DOCKER=${command}`, '--label=SERVICE_CHECK_TIMEOUT=2m'] : []),
    ...[...withPrograms, '/bin/sh', '-c', `chmod 1777 /tmp; ${server}; exec sleep 1000000`],
  );
  const pid = await engine.docker('inspect', '--format={{.State.Pid}}', id);
  const listens = () =>
    listenersIn(['tcp', 'tcp6'].map((table) => readFileSync(`/proc/${pid}/net/${table}`, 'latin1')).join('')).some(
      (listener) => listener.port === port,
    );
  for (const listing of placements.map(async (placement) => {
    await waitUntil(`${name} in DNS (${placement})`, () => agents.resolves(placement, name), waitMsMax);
    return { placement, listens: listens() };
  }))
    expect(await listing, name).toMatchObject({ listens: true });
  await waitUntil(`the log of ${name}`, async () => (await engine.api.logs(id)).match(ready) !== null, waitMsMax);

  const log = await engine.api.logs(id);
  expect(log.match(ready), log).toHaveLength(1);
  expect(log).not.toMatch(harm);
  if (!hasCommand) {
    for (const placement of placements) expect(await agents.describeChecks(placement, name)).toBe('');
    return;
  }
  await engine.api.exec(id, ['/bin/sh', '-c', stop]);
  for (const placement of placements)
    await waitUntil(`${name} to leave DNS`, async () => !(await agents.resolves(placement, name)), waitMsMax);
  expect(await engine.api.isRunning(id)).toBe(true);
}

describe.skipIf(engineSkipReason({ kind: 'docker-28' }) !== undefined)('real programs', { timeout }, () => {
  const observe = async (...names: (keyof typeof programs)[]) => {
    const agents = await TwoAgents.start();
    for (const name of names)
      await Promise.all([true, false].map((hasCommand) => observeStartAndFailure(agents, name, hasCommand)));
  };

  test('PostgreSQL, MariaDB and Redis are listed only while they work', () => observe('postgres', 'mariadb', 'redis'));
  test('a slowly starting RabbitMQ is listed only while it works', () => observe('rabbitmq'));
});
