/** Reads the output of `docker compose config`, in which Compose has merged, interpolated and normalized the files. */
import { parse } from 'yaml';
import { isDataMount } from '../../base/model/index.ts';
import { type Block, readBlock, type StatedRole } from './block.ts';
import { withDataName } from './data-names.ts';
import { linesOf, type Report, ReportError } from './report.ts';

type Dictionary<T> = Readonly<Record<string, T>>;

interface FileReference {
  readonly source: string;
  readonly target?: string;
}

interface Hook {
  readonly image?: string;
  readonly command?: readonly string[];
  readonly user?: string;
  readonly working_dir?: string;
  readonly privileged?: boolean;
  readonly environment?: Dictionary<string | null>;
}

/** The part of the Compose specification that affects a deployment. */
interface ServiceDefinition {
  readonly 'x-hosts'?: unknown;
  readonly image?: string;
  readonly build?: { readonly context?: string; readonly dockerfile?: string };
  readonly platform?: string;
  readonly pull_policy?: string;
  readonly pull_refresh_after?: string;
  readonly scale?: number;
  readonly deploy?: {
    readonly replicas?: number;
    readonly restart_policy?: { readonly condition?: string };
    readonly update_config?: { readonly order?: string; readonly failure_action?: string };
  };
  readonly restart?: string;
  readonly container_name?: string;
  readonly hostname?: string;
  readonly user?: string;
  readonly group_add?: readonly (string | number)[];
  readonly provider?: object;
  readonly entrypoint?: unknown;
  readonly command?: unknown;
  readonly environment?: Dictionary<unknown>;
  readonly labels?: Dictionary<unknown>;
  readonly dns?: string | readonly string[];
  readonly dns_search?: unknown;
  readonly extra_hosts?: unknown;
  readonly links?: readonly string[];
  readonly external_links?: readonly string[];
  readonly ports?: readonly {
    readonly published?: string | number;
    readonly target?: number;
    readonly protocol?: string;
    readonly host_ip?: string;
  }[];
  readonly expose?: readonly (string | number)[];
  readonly network_mode?: string;
  readonly networks?: Dictionary<{
    readonly ipv4_address?: string;
    readonly ipv6_address?: string;
    readonly gw_priority?: number;
    readonly aliases?: readonly string[];
  } | null>;
  readonly ipc?: string;
  readonly pid?: string;
  readonly volumes?: readonly {
    readonly type: string;
    readonly source?: string;
    readonly target: string;
    readonly read_only?: boolean;
  }[];
  readonly volumes_from?: readonly string[];
  readonly tmpfs?: string | readonly string[];
  readonly configs?: readonly FileReference[];
  readonly secrets?: readonly FileReference[];
  readonly healthcheck?: { readonly test?: readonly string[]; readonly disable?: boolean };
  readonly pre_start?: readonly Hook[];
  readonly post_start?: readonly Hook[];
  readonly pre_stop?: readonly Hook[];
  readonly depends_on?: Dictionary<{
    readonly condition?: string;
    readonly required?: boolean;
    readonly restart?: boolean;
  }>;
}

type FileDefinitions = Dictionary<{ readonly file?: string; readonly content?: string; readonly environment?: string }>;

export interface Network {
  /** The name in Docker. */
  readonly name: string;
  readonly driver?: string;
  readonly internal?: boolean;
  readonly enable_ipv6?: boolean;
  readonly external?: boolean;
}

interface ProjectDefinition {
  readonly name: string;
  readonly services: Dictionary<ServiceDefinition>;
  readonly volumes?: Dictionary<{
    readonly name?: string;
    readonly external?: boolean;
    readonly driver?: string;
    readonly driver_opts?: { readonly device?: string; readonly o?: string };
  } | null>;
  readonly networks?: Dictionary<Partial<Network> | null>;
  readonly configs?: FileDefinitions;
  readonly secrets?: FileDefinitions;
}

/** The mode, the owner and the group of a path on the workstation. */
export interface Ownership {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

/** What a host that lacks some data creates for it. */
interface NewData {
  /** The path on the workstation that gives it its mode and owner. */
  readonly template: string;
  readonly ownership: Ownership | undefined;
  /** Whether it starts with the files that Git tracks at that path. */
  readonly isSeeded: boolean;
}

export interface Mount {
  readonly type: string;
  /** The name of the volume in Docker, or the path on the host. It is empty for an anonymous volume and for tmpfs. */
  readonly source: string;
  readonly target: string;
  readonly holdsData: boolean;
  /** The source of a bind mount that the file gives as an absolute path. */
  readonly writtenSource?: string;
  /** The path as the file has it, if Compose has resolved it against a directory of the workstation. */
  readonly relativePath?: string;
  /** The top-level section that has the path, if it is not in the service's `volumes`. */
  readonly section?: 'configs' | 'secrets' | 'volumes';
  /** The name of the config or the secret. */
  readonly key?: string;
  /** Whether a driver keeps the volume's files elsewhere, so that even a new volume may have some. */
  readonly hasDriver?: boolean;
  /** Whether the derivation copies the source to the service's hosts, and mounts it read-only. */
  readonly isCopied?: boolean;
  /** decisions/paths/roles.ts sets the remaining properties. This one shows that the file lacks `:ro` for a copy. */
  readonly wasWritable?: boolean;
  readonly statedRole?: StatedRole | undefined;
  /** The name that the path has as data, whatever its role. */
  readonly dataName?: string;
  /** It is set if the workstation has files at the path. */
  readonly localContent?: 'tracked' | 'untracked' | undefined;
  /** Whether it is data, but the workstation's content would make it a copy with `--confirm-volumes`. */
  readonly isCopyIfConfirmed?: boolean;
  /** The parts of a directory that its copy lacks. */
  readonly omitted?: readonly string[];
  readonly isFile?: boolean;
  readonly isAbsent?: boolean;
  /** It is set if the source names data on the host. */
  readonly data?: NewData;
  /** Whether the file lacks this mount, which puts data into its place within a copy. */
  readonly isNested?: boolean;
  /** It is set if the source is the path that `docker compose up` has mounted. A link under that name records it. */
  readonly existing?: { readonly linkName: string | undefined };
  /** It is set if the path is neither empty nor tracked, and no host has its data. */
  readonly unknownContent?: { readonly dataName: string; readonly isVersioned: boolean };
  /** The reason why the path cannot change between data and copy. */
  readonly refusal?: string;
}

/** A config or secret that Compose copies into a container when it starts it. */
type CopiedFile = { readonly target: string } & ({ readonly content: string } | { readonly variable: string });

interface Dependency {
  readonly name: string;
  readonly condition: string;
  readonly isRequired: boolean;
  /** Whether the dependent service restarts when this one is updated. */
  readonly restarts: boolean;
  /** Whether the dependent service uses this one's network, processes or volumes. */
  readonly isAttached: boolean;
}

export interface Service {
  readonly name: string;
  readonly project: string;
  readonly definition: ServiceDefinition;
  /** The block of its project, which switches the derivation on. */
  readonly block?: Block | undefined;
  /** The value of its `x-hosts`, or else the project's default. */
  readonly hosts?: unknown;
  readonly image: string;
  readonly replicas: number;
  readonly mounts: readonly Mount[];
  readonly copiedFiles: readonly CopiedFile[];
  readonly dependencies: readonly Dependency[];
  readonly networks: readonly Network[];
  /** Whether another service waits for it to complete, as for a migration. */
  readonly isAwaited: boolean;
  /** Whether it is awaited, and Docker lets it complete. */
  readonly isJob: boolean;
  /** The value of {@link hosts} in the first of several files, if a later one may have appended to it. */
  readonly hostsWithoutOverrides?: unknown;
}

export interface Project {
  readonly name: string;
  readonly block: Block | undefined;
  /** If the key of the block holds the user's own extension, these are the reasons why it is not the block. */
  readonly ownBlockErrors: readonly string[];
  /** If false, Compose has taken the name from the directory. */
  readonly isNamed: boolean;
  /** Whether the report has the settings of only one service, because it was sent to a host that is not a server. */
  readonly isExcerpt: boolean;
  /** The user's home directory on the workstation. */
  readonly homeDirectory: string | undefined;
  /** Whether it uses a network or a volume that Compose does not create. */
  readonly hasExternalResources: boolean;
  /** The services of the active profiles. Each comes after its dependencies. */
  readonly services: ReadonlyMap<string, Service>;
}

export function readProject(report: Report): Project {
  const resolved = parseDefinition(report.find('project')?.text);
  const unresolved = parseDefinition(report.find('project-with-relative-paths')?.text);
  const base = report.find('project-without-overrides');
  const baseFile = base && parseDefinition(base.text);
  const { block, ownBlockErrors } = readBlock(resolved);
  const definitions = new Map(Object.entries(resolved.services));
  const awaited = new Set(
    [...definitions.values()].flatMap(({ depends_on = {} }) =>
      Object.keys(depends_on).filter((name) => depends_on[name]!.condition === 'service_completed_successfully'),
    ),
  );
  const services = new Map<string, Service>();
  const visited = new Set<string>();
  const add = (name: string): void => {
    if (visited.has(name)) return;
    visited.add(name);
    const definition = definitions.get(name)!;
    const dependencies = dependenciesOf(definition).filter((each) => definitions.has(each.name));
    for (const each of dependencies) add(each.name);
    services.set(name, {
      name,
      project: resolved.name,
      definition,
      block,
      hosts: definition['x-hosts'] ?? block?.hosts,
      image: definition.image ?? `${resolved.name}-${name}`,
      replicas: definition.scale ?? definition.deploy?.replicas ?? 1,
      mounts: [...volumesOf(name, resolved, unresolved), ...mountedFilesOf(definition, resolved, unresolved)],
      copiedFiles: copiedFilesOf(definition, resolved),
      dependencies,
      networks: Object.keys(definition.networks ?? {}).map((key) => ({
        name: `${resolved.name}_${key}`,
        ...resolved.networks?.[key],
      })),
      isAwaited: awaited.has(name),
      isJob: awaited.has(name) && !['always', 'unless-stopped'].includes(restartPolicyOf({ definition })),
      hostsWithoutOverrides:
        baseFile && (definition['x-hosts'] ? baseFile.services[name]?.['x-hosts'] : readBlock(baseFile).block?.hosts),
    });
  };
  for (const name of definitions.keys()) add(name);
  const resources = [...Object.values(resolved.networks ?? {}), ...Object.values(resolved.volumes ?? {})];
  return {
    name: resolved.name,
    block,
    ownBlockErrors,
    isNamed: report.find('named') !== undefined,
    isExcerpt: report.find('excerpt') !== undefined,
    homeDirectory: linesOf(report.find('home'))[0],
    hasExternalResources: resources.some((each) => each?.external === true),
    services,
  };
}

/** Returns a service that has left the file. It has no replicas, so its containers are removed. */
export function formerService(project: string, name: string): Service {
  const nothing = { mounts: [], copiedFiles: [], dependencies: [], networks: [] };
  return { name, project, definition: {}, image: '', replicas: 0, ...nothing, isAwaited: false, isJob: false };
}

function parseDefinition(text = ''): ProjectDefinition {
  // Compose escapes `$` in its output, so that the output is a valid Compose file again.
  const unescape = (_: unknown, value: unknown): unknown =>
    typeof value === 'string' ? value.replaceAll('$$', '$') : value;
  let definition: Partial<ProjectDefinition> | null = null;
  try {
    // Compose prints no key twice, and the parser's check of that takes quadratic time.
    definition = parse(text, unescape, { logLevel: 'error', uniqueKeys: false });
  } catch {
    // The parser's message is omitted, because it quotes the file.
  }
  if (definition?.name === undefined) throw new ReportError('Cannot read the output of "docker compose config".');
  return { ...definition, name: definition.name, services: definition.services ?? {} };
}

function dependenciesOf({
  depends_on = {},
  network_mode,
  ipc,
  pid,
  volumes_from = [],
}: ServiceDefinition): Dependency[] {
  const attached = [
    ...[network_mode, ipc, pid].flatMap((mode) => /^service:(.+)/.exec(mode ?? '')?.[1] ?? []),
    ...volumes_from.map((each) => each.split(':')[0]),
  ];
  return Object.entries(depends_on).map(([name, { condition = 'service_started', required, restart }]) => ({
    name,
    condition,
    isRequired: required !== false,
    restarts: restart === true,
    isAttached: attached.includes(name),
  }));
}

const relative = (path: string | undefined): Pick<Mount, 'relativePath'> =>
  path === undefined || path.startsWith('/') ? {} : { relativePath: path };

const copied = (mount: Mount, file: ProjectDefinition): Mount =>
  mount.relativePath !== undefined && readBlock(file).block !== undefined ? { ...mount, isCopied: true } : mount;

function volumesOf(name: string, resolved: ProjectDefinition, unresolved: ProjectDefinition): Mount[] {
  const { volumes = [], tmpfs = [] } = resolved.services[name]!;
  const mounts = volumes.map(({ type, source = '', target, read_only }, index): Mount => {
    const holdsData = isDataMount({ Type: type, Source: source, RW: read_only !== true });
    const mount = { type, source, target: target.replace(/(?<=.)\/$/, ''), holdsData };
    if (type === 'bind') {
      const path = relative(unresolved.services[name]?.volumes?.[index]?.source);
      const bind = {
        ...mount,
        ...path,
        ...(path.relativePath === undefined && { source: withDataName(resolved.name, source), writtenSource: source }),
      };
      return read_only === true ? copied(bind, resolved) : bind;
    }
    const { device, o = '' } = unresolved.volumes?.[source]?.driver_opts ?? {};
    const { driver = 'local' } = resolved.volumes?.[source] ?? {};
    return {
      ...mount,
      hasDriver: driver !== 'local' || device !== undefined,
      source: resolved.volumes?.[source]?.name ?? source,
      ...(/\bbind\b/.test(o) && { ...relative(device), section: 'volumes' }),
    };
  });
  const temporary = [tmpfs]
    .flat()
    .map((each) => ({ type: 'tmpfs', source: '', target: each.split(':')[0]!, holdsData: false }));
  return [...mounts, ...temporary];
}

/** Lists the configs and secrets of a service with their paths in the container. */
function filesOf(definition: ServiceDefinition): { section: 'configs' | 'secrets'; name: string; target: string }[] {
  return (['configs', 'secrets'] as const).flatMap((section) =>
    (definition[section] ?? []).map(({ source, target = source }) => ({
      section,
      name: source,
      target: target.startsWith('/') ? target : `${section === 'secrets' ? '/run/secrets' : ''}/${target}`,
    })),
  );
}

/** Compose implements `file:` as a bind mount. */
function mountedFilesOf(
  definition: ServiceDefinition,
  resolved: ProjectDefinition,
  unresolved: ProjectDefinition,
): Mount[] {
  return filesOf(definition).flatMap(({ section, name, target }) => {
    const source = resolved[section]?.[name]?.file;
    if (source === undefined) return [];
    const path = relative(unresolved[section]?.[name]?.file);
    return copied({ type: 'bind', source, target, holdsData: false, section, key: name, ...path }, resolved);
  });
}

function copiedFilesOf(definition: ServiceDefinition, project: ProjectDefinition): CopiedFile[] {
  return filesOf(definition).flatMap(({ section, name, target }): CopiedFile[] => {
    const { content, environment } = project[section]?.[name] ?? {};
    if (environment !== undefined) return [{ target, variable: environment }];
    return content === undefined ? [] : [{ target, content }];
  });
}

/** The line with which the user states that two containers may use a service's data at once. */
export const sharedDataLine = 'x-shared-data: true';

/** A value that comes from a variable is a string. */
export const declaresSharedData = ({ definition }: Service): boolean =>
  'x-shared-data' in definition && String(definition['x-shared-data']) === 'true';

export const hasOnlyInternalNetworks = ({ networks }: Service): boolean =>
  networks.length > 0 && networks.every(({ internal }) => internal);

/** Returns the restart policy in the terms of `restart:`. */
export function restartPolicyOf({ definition: { restart = 'no', deploy } }: Pick<Service, 'definition'>): string {
  if (deploy?.restart_policy === undefined) return restart;
  const { condition = 'any' } = deploy.restart_policy;
  return { any: 'always', none: 'no' }[condition] ?? condition;
}
