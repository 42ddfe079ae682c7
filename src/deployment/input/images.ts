/** Reads the output of `docker image inspect`, in the templates of deploy/workstation/application/images.sh. */
import { shortId } from '../../host/registrator/index.ts';
import { linesOf, parseJson, type Report } from './report.ts';

/** BuildKit can change these settings without a new layer or a new time of creation. */
const comparedSettings = [
  'Cmd',
  'Entrypoint',
  'Env',
  'ExposedPorts',
  'Healthcheck',
  'Labels',
  'StopSignal',
  'User',
  'Volumes',
  'WorkingDir',
];

interface Config {
  readonly [setting: string]: unknown;
  readonly Volumes?: object | null;
  readonly ExposedPorts?: object | null;
  readonly User?: string;
  readonly Env?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

type Inspected = [
  id: string,
  config: Config | null,
  platform?: string,
  created?: string | null,
  layers?: unknown,
  tags?: readonly string[] | null,
  digests?: readonly string[] | null,
  metadata?: { readonly LastTagTime?: string } | null,
];

export interface Image {
  readonly id: string;
  /** The time of the build, the layers and the settings. Unlike the ID, they do not depend on the host's image store. */
  readonly content: string;
  readonly platform: string;
  readonly volumes: readonly string[];
  /** The entries of `EXPOSE`, such as `80/tcp`. */
  readonly ports: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  readonly environment: readonly string[];
  readonly user: string;
  readonly createdMs: number;
  /** The final report of a host's images lacks the remaining facts. */
  readonly tags: readonly string[];
  readonly taggedMs: number;
  readonly isFromRegistry: boolean;
  /** Whether Compose has built it on its host. */
  readonly isLocalBuild: boolean;
}

/** The keys are references or IDs. */
export type Images = ReadonlyMap<string, Image>;

export const shortIdOf = (id: string): string => shortId(id.replace('sha256:', ''));
export const isImageId = (reference: string): boolean =>
  /^(?:sha256:[0-9a-f]+|[0-9a-f]{12}|[0-9a-f]{64})$/.test(reference);
export const repositoryOf = (reference: string): string => reference.replace(/@.*|:[^/]*$/, '');

/** The heading lists the references in the order of the lines, and `null` stands for a missing image. */
export function readImages(
  report: Report,
  kind: 'images' | 'initial-images' | 'obtained-images' | 'built-images',
  host: string,
): Images {
  const section = report.find(kind, host);
  return new Map(
    linesOf(section).flatMap((line, index) => {
      const inspected = parseJson<Inspected | null>(line, `the images of ${host}`);
      return inspected === null ? [] : [[section!.words[index + 1] ?? inspected[0], imageOf(inspected)] as const];
    }),
  );
}

function imageOf([id, config, platform = '', created, layers, tags, digests, metadata]: Inspected): Image {
  const labels = config?.Labels ?? {};
  // The versions of Docker print an unset value in different ways.
  const settings = comparedSettings.map((key) => (Object.keys(config?.[key] ?? {}).length > 0 ? config![key] : null));
  const project = labels['com.docker.compose.project'];
  const isBuild = project !== undefined || 'com.docker.compose.image.builder' in labels;
  const taggedMs = Date.parse(metadata?.LastTagTime ?? '') || 0;
  // The containerd store gives every image its ID as a digest, so only Compose's label reveals a build there.
  const isFromRegistry = (digests ?? []).some((each) => !each.endsWith(id) || project === undefined);
  return {
    id,
    content: created === undefined ? id : JSON.stringify([created, layers, settings]),
    platform,
    volumes: Object.keys(config?.Volumes ?? {}),
    ports: Object.keys(config?.ExposedPorts ?? {}),
    labels,
    environment: config?.Env ?? [],
    user: config?.User ?? '',
    createdMs: Date.parse(created ?? '') || 0,
    tags: tags ?? [],
    taggedMs,
    isFromRegistry,
    // `docker load` keeps the label of a build on another machine, but records no time for the tag.
    isLocalBuild: isBuild && !isFromRegistry && taggedMs > 0,
  };
}
