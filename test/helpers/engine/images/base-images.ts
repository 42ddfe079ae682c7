/**
 * Provides what is needed to build Portolan's images without a registry: substitutes for the base images under their
 * original names, and the CLI plugins compose and buildx. Both are downloaded once into `.cache/`.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { startEngine, type TestEngine } from '../dockerd.ts';
import { defaultEngineKind, dockerConfigDir, engineEnv, type EngineKind } from '../engine-programs.ts';
import { imageArchive, imageStoreOf, saveImages } from './image-cache.ts';

const run = promisify(execFile);

export const repository = resolve(import.meta.dirname, '../../../..');
const cache = join(repository, '.cache');
const baseImagesDir = join(cache, 'base-images');
const pluginsDir = join(cache, 'docker-cli');
/**
 * The group that owns the engine's socket. No user belongs to it, so a container can access the socket only through
 * `--group-add`.
 */
const socketGroup = 24_242;
/** The timeout for downloading about 80 MB, in ms. */
const fetchLimitMs = 300_000;

/**
 * Downloads any missing files. Returns the reason why images cannot be built here, or undefined if they can. With
 * CI=true, it throws instead of returning a reason.
 */
export async function buildSkipReason(): Promise<string | undefined> {
  const scripts: (readonly [string, string])[] = [['base-images.sh', baseImagesDir]];
  // Only the system's Docker needs the plugins. The engines that install.sh downloads include their own.
  if (defaultEngineKind === 'system') scripts.push(['compose-plugin.sh', pluginsDir]);
  for (const [script, folder] of scripts) {
    try {
      await run('sh', [join(import.meta.dirname, script), folder], { timeout: fetchLimitMs });
    } catch (error) {
      const reason = `test/helpers/engine/images/${script} failed: ${(error as Error).message.trim()}`;
      if (process.env['CI'] === 'true') throw new Error(reason, { cause: error });
      console.log(`image tests skipped: ${reason}`);
      return reason;
    }
  }
  return undefined;
}

const imageStoreArgs =
  process.env['PORTOLAN_TEST_IMAGE_STORE'] === 'containerd' ? ['--feature=containerd-snapshotter=true'] : [];
export const nodeImage = 'node:26-bookworm-slim';
const baseImages = [nodeImage, 'busybox:1.36'];

export interface BuildEngineOptions {
  /** Additional arguments for dockerd. */
  readonly args?: readonly string[];
  readonly kind?: EngineKind;
  readonly liveRestore?: boolean;
  readonly mountNamespace?: string;
  /**
   * Also provides the image `portolan`. `built` always builds it with the classic builder, and `cached` uses the build
   * of another test file if there is one.
   */
  readonly agentImage?: 'built' | 'cached';
}

/** A dedicated engine that has the base images and a socket owned by a dedicated group. */
export class BuildEngine {
  readonly engine: TestEngine;
  /** Path of the engine's socket. */
  readonly socket: string;
  readonly socketDir: string;

  private constructor(engine: TestEngine) {
    this.engine = engine;
    this.socket = engine.host.replace('unix://', '');
    this.socketDir = dirname(this.socket);
  }

  static async start({ agentImage, args = [], ...options }: BuildEngineOptions = {}): Promise<BuildEngine> {
    const daemonArgs = [`--group=${socketGroup}`, ...imageStoreArgs, ...args];
    const imageStore =
      agentImage === 'cached' && imageStoreArgs.length === 0 ? imageStoreOf(imageArchive()) : undefined;
    const build = new BuildEngine(await startEngine({ ...options, own: true, args: daemonArgs, imageStore }));
    try {
      if (agentImage === undefined) await build.#importBaseImages();
      else await build.#provideAgentImage(agentImage === 'cached');
    } catch (error) {
      await build.engine.close();
      throw error;
    }
    return build;
  }

  async #importBaseImages(): Promise<void> {
    for (const image of baseImages) {
      await this.engine.docker('import', join(baseImagesDir, `${image.replace(':', '-')}.tar`), image);
    }
  }

  async #provideAgentImage(mayReuse: boolean): Promise<void> {
    if (mayReuse && (await this.engine.docker('images', '--quiet', 'portolan')) !== '') return;
    const archive = imageArchive();
    if (mayReuse && existsSync(archive)) {
      await this.engine.docker('load', '-i', archive);
      return;
    }
    await this.#importBaseImages();
    await this.cli(['build', '-t', 'portolan', '.'], { env: { DOCKER_BUILDKIT: '0' } });
    await saveImages(this.engine, ['portolan', ...baseImages], archive);
  }

  /** Returns the equivalent of `stat -c %g /var/run/docker.sock`. */
  async socketGroup(): Promise<string> {
    return String((await stat(this.socket)).gid);
  }

  /** Runs the Docker CLI with the plugins, and returns its stdout and stderr. */
  async cli(
    args: readonly string[],
    options: { readonly cwd?: string; readonly env?: Readonly<Record<string, string>> } = {},
  ): Promise<string> {
    const { kind } = this.engine;
    const configDir = kind === 'system' ? pluginsDir : dockerConfigDir;
    const plugins = existsSync(join(configDir, 'cli-plugins')) ? { DOCKER_CONFIG: configDir } : {};
    const { stdout, stderr } = await run('docker', ['-H', this.engine.host, ...args], {
      cwd: options.cwd ?? repository,
      env: { ...engineEnv(kind), ...plugins, ...options.env },
      maxBuffer: 64 << 20,
    });
    return (stdout + stderr).trim();
  }
}
