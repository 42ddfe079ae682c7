/** The application of a marker test, and its Compose file. A key identifies a part, and stays the same after a rename. */
import type { ComposeFile, VolumeEntry } from '../deployment-model/compose-file.ts';

export const hostNames = ['10.0.0.11', '10.0.0.12'] as const;
export const image = 'acme/app';
/** All mounts are within this directory of their containers. */
export const mountRoot = '/mnt';

export type Role = 'data' | 'copy';

export interface Source {
  readonly kind: 'directory' | 'file' | 'volume' | 'anonymous';
  /** The relative path or the volume's name. An anonymous volume has its target instead. */
  name: string;
  role?: Role | undefined;
}

export interface Mount {
  /** The keys of the service and of the source. */
  readonly service: string;
  readonly source: string;
  readonly target: string;
  isReadOnly: boolean;
}

export interface Service {
  name: string;
  host: string;
  /** A change of this number replaces the container. */
  revision: number;
}

export interface Application {
  readonly name: string;
  readonly services: Readonly<Record<string, Service>>;
  readonly sources: Readonly<Record<string, Source>>;
  mounts: readonly Mount[];
}

export const isPath = ({ kind }: Source): boolean => kind === 'directory' || kind === 'file';

export const mountedSourcesOf = ({ mounts, sources }: Application): readonly Source[] => [
  ...new Set(mounts.map(({ source }) => sources[source]!)),
];

export function composeFileOf(application: Application): ComposeFile {
  const sources = mountedSourcesOf(application);
  const roles = sources.flatMap(({ name, role }) => (role === undefined ? [] : [[name, role] as const]));
  const services = Object.entries(application.services).map(([key, { name, host, revision }]) => [
    name,
    {
      image,
      pull_policy: 'never',
      restart: 'unless-stopped',
      labels: { SERVICE_CHECK_TCP: 'true', revision: String(revision) },
      'x-hosts': host,
      volumes: application.mounts.filter(({ service }) => service === key).map((each) => entryOf(application, each)),
    },
  ]);
  return {
    name: application.name,
    'x-portolan': { hosts: hostNames[0], ...(roles.length > 0 && { paths: Object.fromEntries(roles) }) },
    services: Object.fromEntries(services),
    volumes: Object.fromEntries(sources.filter(({ kind }) => kind === 'volume').map(({ name }) => [name, {}])),
  };
}

function entryOf({ sources }: Application, { source: key, target, isReadOnly }: Mount): VolumeEntry {
  const source = sources[key]!;
  if (source.kind === 'anonymous') return { type: 'volume', target };
  // The short syntax implies this option.
  const type = isPath(source) ? { type: 'bind', bind: { create_host_path: true } } : { type: 'volume' };
  return { ...type, source: source.name, target, ...(isReadOnly && { read_only: true }) };
}

/** Returns one line for each service, with its mounts in the short syntax. */
export function describeApplication({ services, sources, mounts }: Application): string {
  const describe = ({ source, target, isReadOnly }: Mount): string => {
    const { kind, name, role } = sources[source]!;
    return kind === 'anonymous' ? target : `${name}:${target}${isReadOnly ? ':ro' : ''}${role ? ` (${role})` : ''}`;
  };
  return Object.entries(services)
    .map(([key, { name, host }]) => {
      const entries = mounts.filter(({ service }) => service === key).map(describe);
      return `${name} on ${host} mounts [${entries.join(', ')}]`;
    })
    .join('\n');
}
