/** Describes an application whose containers show their code and settings, and writes its checkout. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface Service {
  hosts: readonly string[];
  /** The repository. The Compose file takes the tag from a variable. */
  image?: string;
  tag?: string;
  /** The version of the source. A service that has one is built. */
  source?: string;
  pullPolicy?: string;
  variable?: string;
  /** The content of a mounted file that Git tracks. */
  file?: string;
  isFileWritable?: boolean;
  /** The relative path that is mounted at /data. */
  data?: string;
  dependsOn?: string;
  hooks?: readonly ('pre_start' | 'post_start' | 'pre_stop')[];
  failureAction?: 'rollback';
}

export type Services = Record<'web' | 'worker' | 'app' | 'reports' | 'db', Service> & Record<string, Service>;

export interface Project {
  readonly name: string;
  readonly hookAddress: string;
}

/** Keys that replace those of a service in the Compose file. */
export type Overrides = Record<string, Readonly<Record<string, unknown>>>;

/** A container exits at its start if its code or its file contains this word. */
export const broken = 'broken';
/** A shell word for the version of a pulled or a built image. */
export const codeVersion = '$VERSION$(cat /version 2>/dev/null)';

const program = `case ${codeVersion}$(cat /config/file) in *${broken}*) exit 1; esac; exec httpd -f -p 8000`;
const dockerfile = 'FROM acme/app\nCOPY version /\nRUN cat /proc/sys/kernel/random/uuid >/build-id\n';
/** The check is frequent only during the start, because each run takes CPU time. */
const healthcheck = { test: 'pidof httpd', start_period: '30s', start_interval: '200ms', interval: '1h' };

export function initialServices(repository: string, front: string, back: string): Services {
  const dependsOn = 'db';
  return {
    web: { hosts: [front, back], source: 'v0', variable: 'v0', file: 'v0', dependsOn },
    worker: { hosts: [back], image: `${repository}/worker`, tag: 'v0', variable: 'v0' },
    app: {
      hosts: [front],
      image: `${repository}/app`,
      tag: 'main',
      file: 'v0',
      isFileWritable: true,
      data: 'uploads',
      dependsOn,
    },
    reports: { hosts: [front], image: `${repository}/reports`, tag: 'v0', source: 'v0', data: 'uploads/reports' },
    db: { hosts: [back], image: `${repository}/db`, data: 'database' },
  };
}

export const imageOf = ({ image, tag }: Service): string => [image, tag].filter(Boolean).join(':');

const shellCommand = (script: string): string[] => ['sh', '-c', script.replaceAll('$', () => '$$')];

function definitionOf({ hookAddress }: Project, name: string, service: Service): object {
  const { image, tag, source, file, isFileWritable, data, dependsOn, hooks = [], failureAction } = service;
  const record = (hook: string): string[] =>
    shellCommand(`wget -Y off -q http://${hookAddress}/${name}/${hook}-of-${codeVersion} 2>/dev/null || true`);
  return {
    'x-hosts': service.hosts.join(', '),
    image: tag ? `${image}:\${${name}_tag}` : image,
    build: source && `./${name}/source`,
    pull_policy: service.pullPolicy,
    command: shellCommand(program),
    healthcheck,
    labels: { SERVICE_CHECK_TCP: 'true', SERVICE_CHECK_INTERVAL: '1s' },
    environment: { SETTING: `\${${name}_variable}` },
    volumes: [
      ...(file ? [`./${name}/config:/config${isFileWritable ? '' : ':ro'}`] : []),
      ...(data ? [`./${data}:/data`] : []),
    ],
    depends_on: dependsOn && [dependsOn],
    deploy: failureAction && { update_config: { failure_action: failureAction } },
    ...Object.fromEntries(hooks.map((hook) => [hook, [{ command: record(hook) }]])),
  };
}

export function writeCheckout(directory: string, project: Project, services: Services, overrides: Overrides): void {
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  };
  const definitions: Record<string, object> = {};
  let variables = '';
  for (const [name, service] of Object.entries(services)) {
    definitions[name] = { ...definitionOf(project, name, service), ...overrides[name] };
    variables += `${name}_tag=${service.tag ?? ''}\n${name}_variable='${service.variable ?? ''}'\n`;
    if (service.file) write(`${name}/config/file`, service.file);
    if (!service.source) continue;
    write(`${name}/source/Dockerfile`, dockerfile);
    // The names keep one service from using the build cache of another.
    write(`${name}/source/version`, `${project.name}-${name}-${service.source}`);
  }
  // One data path is empty, and the others are absent.
  write('uploads/.gitkeep', '');
  write('.env', variables);
  const block = { hosts: services.db.hosts.join(', ') };
  write('compose.yaml', JSON.stringify({ name: project.name, 'x-portolan': block, services: definitions }));
}
