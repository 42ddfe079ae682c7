/** Commits each change, and deploys it to the cluster from the workstation. */
import type { Release } from '../../calls-by-name/releases.ts';
import type { Workstation } from '../../production/workstation.ts';
import { type Project, type Services, writeCheckout } from './application.ts';
import { type Deployment, type Result, resultOf } from './deployment.ts';

export interface ClusterOptions {
  readonly workstation: Workstation;
  readonly release: Release;
  readonly project: Project;
  readonly directory: string;
  readonly login: string;
}

export class ClusterSide {
  readonly #options: ClusterOptions;
  #lastOutput = '';

  constructor(options: ClusterOptions) {
    this.#options = options;
  }

  async deploy(services: Services, deployment: Deployment): Promise<Result> {
    const { workstation, release, project, directory, login } = this.#options;
    const { options = [], pinnedService, isLoggedOut, usesOtherCheckout } = deployment;
    writeCheckout(directory, project, services, pinnedService ? { [pinnedService]: this.#printedKeys() } : {});
    await workstation.type(`cd ${directory}; git init -q; git add -A
      git -c user.name=Test -c user.email=test@example.org commit -q --allow-empty -m Change`);
    const clone = ['umask 077', `other=$(mktemp -d ${directory}-XXXXXX)`, 'git clone -q . "$other"', 'cd "$other"'];
    const variables = `${isLoggedOut ? '' : login} COMPOSE_PROGRESS=quiet PORTOLAN_DRAIN_WAIT=0 PORTOLAN_IMAGE=${release.image}`;
    const result = await resultOf(
      (script) => workstation.type(script),
      [
        `cd ${directory}`,
        ...(usesOtherCheckout ? clone : []),
        `${variables} ${release.directory}/deploy/cluster.sh deploy compose.yaml ${options.join(' ')}`,
      ],
    );
    this.#lastOutput = result.output;
    return result;
  }

  #printedKeys(): Record<string, string> {
    const lines = this.#lastOutput.matchAll(/^\s*(image|pull_policy): (\S+)$/gm);
    return Object.fromEntries([...lines].map(([, key, value]) => [key!, value!]));
  }
}
