/** Runs RabbitMQ in a container. The user, the home directory and the entry point correspond to those of the official image. */
import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { repository } from '../../helpers/engine/images/base-images.ts';

const home = '/var/lib/rabbitmq';
const programs = ['/opt/rabbitmq/usr/lib/rabbitmq/bin', '/opt/rabbitmq/usr/lib/erlang/bin', '/usr/bin', '/usr/sbin'];
const variables = [`PATH=${programs.join(':')}:/bin`, `HOME=${home}`, 'LANG=C.UTF-8', 'RABBITMQ_LOGS=-'];

export const rabbitMqFlags = (): readonly string[] => [
  `--volume=${home}`,
  `--volume=${realpathSync(join(repository, '.cache/rabbitmq/root'))}:/opt/rabbitmq:ro`,
  '--tmpfs=/var/log/rabbitmq',
  ...variables.map((variable) => `--env=${variable}`),
];

/** The image's entry point changes the owner of the files first, and the server creates its cookie much later. */
export const rabbitMqServerAfter = (seconds: number): string =>
  `chown -R nobody ${home}; sleep ${seconds}; exec gosu nobody env HOME=${home} rabbitmq-server`;
