/**
 * Deploys with `docker compose up` on one host. Everything else that this file does is a deliberate difference of
 * `deploy`, which belongs in docs/optional/deployment-rules.md.
 */
import type { Machine } from '../../production/machine.ts';
import { imageOf, type Overrides, type Project, type Service, type Services, writeCheckout } from './application.ts';
import { type Deployment, type Result, resultOf } from './deployment.ts';
import { type Instance, observe } from './observation.ts';

export interface PlainOptions {
  readonly host: Machine;
  readonly project: Project;
  /** It differs from the cluster's checkout, because all machines see one file system. */
  readonly directory: string;
  readonly login: string;
}

/** `deploy` runs pre_stop in a container that it replaces. Compose 5.5 does not when `up` recreates one. */
export function omittedHooks({ hooks = [] }: Service, replaced: Instance, recorded: readonly string[]): string[] {
  const hook = `pre_stop-of-${replaced.properties['code']}`;
  return hooks.includes('pre_stop') && !recorded.includes(hook) ? [hook] : [];
}

export class PlainSide {
  readonly #options: PlainOptions;
  /** The names under which each service was built, in their order. */
  readonly #builtImages = new Map<string, readonly string[]>();
  #imageBeforeFailure: string | undefined;

  constructor(options: PlainOptions) {
    this.#options = options;
  }

  /** Another checkout changes nothing, so this side always uses the same one. */
  async deploy(services: Services, previous: Services, deployment: Deployment): Promise<Result> {
    const { host, project } = this.#options;
    const { failure, brokenService } = deployment;
    // An update whose pre_start hook could not reach another host is refused.
    if (failure === 'refusal') return { code: 1, output: '' };
    if (failure === 'no return') {
      const instances = await observe(project.name, [host]);
      this.#imageBeforeFailure = instances.find(({ service }) => service === brokenService)?.imageId;
    }
    const result = await this.#up(services, deployment);
    // A failed release returns to the previous version.
    if (failure === 'return') await this.#up(previous, {});
    return result;
  }

  #up(original: Services, { options = [], pinnedService, isLoggedOut }: Deployment): Promise<Result> {
    const { host, project, directory, login } = this.#options;
    const services = structuredClone(original);
    const overrides: Overrides = {};
    const [pulled, built]: [string[], string[]] = [[], []];
    for (const [name, service] of Object.entries(services)) {
      // A path that Git tracks is mounted read-only.
      service.isFileWritable = false;
      // A changed file replaces its service, as a changed label does.
      overrides[name] = { labels: { file: service.file ?? '' } };
      if (name === pinnedService) {
        overrides[name] = { ...overrides[name], image: this.#imageBeforeFailure, pull_policy: 'never' };
      } else if (service.pullPolicy !== undefined) {
        continue;
      } else if (service.source !== undefined) {
        // Each deployment builds, unless the service has returned to an earlier tag.
        const images = this.#builtImages.get(name) ?? [];
        if (options.includes('--no-build') || images.slice(0, -1).includes(imageOf(service))) continue;
        this.#builtImages.set(name, [...new Set([...images, imageOf(service)])]);
        built.push(name);
      } else if (service !== services.db && !options.some((option) => option.startsWith('--pull='))) {
        // Each deployment pulls, except for a store, and a failed pull ends it.
        pulled.push(name);
      }
    }
    writeCheckout(directory, project, services, overrides);
    const compose = `${isLoggedOut ? '' : login} docker compose -f ${directory}/compose.yaml`;
    return resultOf(
      (script) => host.sh(script),
      [
        ...(pulled.length > 0 ? [`${compose} pull ${pulled.join(' ')}`] : []),
        ...(built.length > 0 ? [`${compose} build ${built.join(' ')}`] : []),
        `${compose} up --wait ${options.join(' ')}`,
      ],
    );
  }
}
