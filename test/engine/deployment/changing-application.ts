/** An application whose variable, source and tag change with each version, and a client that writes to its PostgreSQL. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RowWriter } from '../../helpers/databases/row-writer.ts';
import { repository } from '../../helpers/engine/images/base-images.ts';
import { buildArchives, importArguments } from '../production/images.ts';
import { dockerEnv, type Machine } from '../production/machine.ts';
import { importApp, type TwoHosts } from './two-hosts.ts';

const project = 'changing';
const busybox = join(repository, '.cache/base-images/busybox-1.36.tar');

/** The database's check passes while another server uses its volume, so only the plan can prevent an overlap. */
const composeFile = (version: string, server: Machine, client: Machine): string => `
name: ${project}
x-defaults: &defaults
  deploy: { update_config: { order: start-first } }
  labels: { SERVICE_CLUSTER_PORTS: "8000", SERVICE_CHECK_TCP: "true" }
  x-hosts: ${client.address}
services:
  db:
    <<: *defaults
    image: postgres:17
    environment: { POSTGRES_PASSWORD: secret, VERSION: ${version} }
    volumes: [rows:/var/lib/postgresql/data]
    labels: { SERVICE_CLUSTER_PORTS: "5432", SERVICE_CHECK_TCP: "true" }
    pull_policy: never
    x-hosts: ${server.address}
  built: { <<: *defaults, build: ., image: ${project}-built, pull_policy: never }
  tagged: { <<: *defaults, image: "acme/app:${version}", pull_policy: never }
volumes: { rows: {} }
`;

/** Runs a script in which $1 is the ID of a service's container. */
const withContainer = (host: Machine, service: string, script: string): Promise<string> =>
  host.sh(`set -- $(docker ps -q -f name=^${project}-${service}-); [ $# = 1 ]; ${script}`);

export class ChangingApplication {
  readonly file: string;
  readonly #cluster: TwoHosts;
  readonly #directory: string;

  private constructor(cluster: TwoHosts) {
    this.#cluster = cluster;
    this.#directory = cluster.createDirectory(project);
    this.file = join(this.#directory, 'compose.yaml');
  }

  static async create(cluster: TwoHosts): Promise<ChangingApplication> {
    const archives = cluster.createDirectory(`${project}-images`);
    await buildArchives(busybox, archives);
    const postgres = importArguments(busybox, archives).find((args) => args.at(-1) === 'postgres:17')!;
    await cluster.hosts[0].docker('import', ...postgres);
    const application = new ChangingApplication(cluster);
    await application.changeTo('initial');
    return application;
  }

  async changeTo(version: string): Promise<void> {
    const [server, client] = this.#cluster.hosts;
    await importApp(client, `acme/app:${version}`, `ENV VERSION=${version}`);
    writeFileSync(this.file, composeFile(version, server, client));
    writeFileSync(join(this.#directory, 'Dockerfile'), 'FROM acme/app\nCOPY source /');
    writeFileSync(join(this.#directory, 'source'), version);
  }

  /** Asks the running containers for their versions. */
  async runningVersions(): Promise<Readonly<Record<'variable' | 'source' | 'tag', string>>> {
    const [server, client] = this.#cluster.hosts;
    const printVersion = `docker exec "$1" sh -c 'echo $VERSION'`;
    return {
      variable: await withContainer(server, 'db', printVersion),
      source: await withContainer(client, 'built', 'docker exec "$1" cat /source'),
      tag: await withContainer(client, 'tagged', printVersion),
    };
  }

  databaseLog(): Promise<string> {
    return withContainer(this.#cluster.hosts[0], 'db', 'docker logs "$1" 2>&1');
  }

  /** The client calls the database by its short name, from a container that no deployment replaces. */
  async startWriter(table: string): Promise<RowWriter> {
    const [server] = this.#cluster.hosts;
    const options = [`--network=${project}_default`, '--env=PGPASSWORD=secret', '--env=PGCONNECT_TIMEOUT=5'];
    const container = await server.docker('run', '--detach', ...options, 'postgres:17', 'sleep', '1d');
    const socket = `unix:///proc/${await server.sh('cat ../pid')}/root/run/docker.sock`;
    const prefix = ['docker', '--host', socket, 'exec', '--interactive', container];
    return RowWriter.start({
      kind: 'postgres',
      prefix,
      clientArgs: ['--host=db'],
      env: dockerEnv,
      table,
      reconnects: true,
    });
  }
}
