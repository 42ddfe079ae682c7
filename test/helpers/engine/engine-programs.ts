/** Selects the container engine for the tests and locates its programs, which `install.sh` provides. */
import { join, resolve } from 'node:path';

const engineKinds = ['docker-28', 'podman-5', 'system'] as const;
/**
 * `docker-28` and `podman-5` are the engines of Debian unstable, which have that major version or a later one. `system` is
 * the Docker on the PATH, which is Docker 20.10 on Debian 12.
 */
export type EngineKind = (typeof engineKinds)[number];

const unpacked = resolve(import.meta.dirname, '../../../.cache/engines');

/** The engine of tests that do not select one. `PORTOLAN_TEST_DOCKER` overrides it. */
export const defaultEngineKind = parseKind(process.env['PORTOLAN_TEST_DOCKER'] || 'docker-28');

/** The DOCKER_CONFIG directory that contains Compose 5 and buildx. */
export const dockerConfigDir = join(unpacked, 'docker');
/** The DOCKER_CONFIG directory of each version of Compose. test/engine/support/compose-versions.sh installs the older ones. */
export const composeConfigDirs: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ['2.26.1', '2.38.2', '2.40.1'].map((version) => [version, join(unpacked, '../compose', version)]),
  ),
  '5': dockerConfigDir,
};
export const podmanBinDir = join(unpacked, 'podman/bin');

function parseKind(text: string): EngineKind {
  const kind = engineKinds.find((known) => known === text);
  if (kind === undefined) throw new Error(`PORTOLAN_TEST_DOCKER must be one of ${engineKinds.join(', ')}: "${text}"`);
  return kind;
}

/** Returns the directories with an engine's own programs. Tests use the Docker CLI for Podman too. */
export function programDirs(kind: EngineKind): readonly string[] {
  if (kind === 'system') return [];
  const docker = join(dockerConfigDir, 'bin');
  return kind === 'podman-5' ? [podmanBinDir, docker] : [docker];
}

/** Returns the environment for an engine's daemon and CLI. */
export function engineEnv(kind: EngineKind): NodeJS.ProcessEnv {
  return { ...process.env, PATH: [...programDirs(kind), process.env['PATH'] ?? ''].join(':') };
}

/**
 * Returns the first arguments of dockerd, which later ones override. Docker 29 uses the containerd image store by default,
 * but only the classic store can be copied between engines. Docker 20.10 lacks the flag.
 */
export function defaultDockerdArgs(kind: EngineKind): readonly string[] {
  return kind === 'docker-28' ? ['--feature=containerd-snapshotter=false'] : [];
}

/** Returns the file that exists once the engine has been unpacked completely, or undefined for the system's engine. */
export function installationStamp(kind: EngineKind): string | undefined {
  return kind === 'system' ? undefined : join(unpacked, 'stamp');
}
