/**
 * Holds what the planner knows about the scripts of earlier releases. A CI job may pin such a script, and gets its plans
 * from the upgraded agents. No other file compares the version of a report.
 */
import { asWarning, type ImageStepKind, type PreparationStep, type Step } from './step.ts';

/** The first version of the report whose script has a feature. Without it, a script gets the plans of its own release. */
const firstVersionOfFeature = {
  /** It applies the additions of the block `x-portolan`. */
  derives: 3,
  /** It asks for the preparation in rounds, the first of which is the survey. */
  hasRounds: 4,
  /** It reports the images of each host, copies them between hosts, and has `--strict`. */
  choosesImages: 4,
  keepsPathsAsData: 4,
  /** It can keep a stopped container with data, and return to it. */
  setsAside: 4,
  runsStopHooks: 4,
  /** It reports whether a container was created by itself or by plain Compose. */
  reportsCreators: 4,
  /** It lists the files of a path, and fills new data with those that Git tracks. */
  listsContents: 5,
  /** Its excerpt of a file also has the hosts of the other services. */
  reportsAllHosts: 5,
};

export type Script = Readonly<Record<keyof typeof firstVersionOfFeature, boolean>> & { readonly version: number };

export function scriptOf(version: number): Script {
  const features = Object.entries(firstVersionOfFeature).map(([feature, first]) => [feature, version >= first]);
  return { ...Object.fromEntries(features), version } as Script;
}

/** The first version of the report whose script has a step. An older script works without it. */
const firstVersionOfStep: Readonly<Partial<Record<(Step | PreparationStep)[0], number>>> = {
  read_resolver: 2,
  read_capabilities: 2,
  list_copies: 2,
  connect: 2,
  on_return: 2,
  set_networks: 2,
  reload_proxies: 2,
  require: 4,
  observe: 4,
  limit_restarts: 4,
  list_networks: 4,
  check_paths: 4,
  set_port_origin: 4,
  create_mount_points: 4,
  provide_image: 4,
  run_hook: 4,
  set_restart: 4,
  qualify_result: 4,
  tolerate: 5,
  list_contents: 5,
  list_local_contents: 5,
};

/** Returns the steps in the form that a script can run. */
export function stepsForScript(
  steps: readonly (Step | PreparationStep)[],
  { version }: Script,
): readonly (Step | PreparationStep)[] {
  const isKnown = (kind: keyof typeof firstVersionOfStep): boolean => (firstVersionOfStep[kind] ?? 1) <= version;
  return steps
    .filter(([kind]) => isKnown(kind))
    .map((step) =>
      step[0] === 'connect' && step[4] === 'if-required' && !isKnown('require') ? asWarning(step) : step,
    );
}

/** A script that does not choose images leaves the policy to `docker compose pull`. */
export function acquisitionOfEarlierScript(definition: {
  readonly image?: string;
  readonly build?: object;
  readonly pull_policy?: string;
}): ImageStepKind {
  const { image, build, pull_policy: policy } = definition;
  if (build === undefined) return policy === undefined ? 'try_pull' : 'pull';
  if (image === undefined || policy === 'build' || policy === 'never') return 'build';
  return policy === 'always' ? 'pull' : 'pull_or_build';
}

/** The message for a file that needs a feature which the script lacks. */
export const whenLacking = {
  derives: 'The file has the block x-portolan, which needs a newer cluster.sh. Update the clone.',
  keepsPathsAsData: (service: string, path: string, target: string): string =>
    `${service} mounts ${path} for writing, which needs a newer cluster.sh. Update the clone. If the service only reads it, you can add ":ro" instead:\n  - ${path}:${target}:ro`,
  runsStopHooks: (service: string): string =>
    `The pre_stop hooks of ${service} do not run, because Docker stops its previous containers.`,
  listsContents: {
    forRoles: 'x-portolan.paths needs a newer cluster.sh. Update the clone.',
    forComparison: 'A newer cluster.sh would compare them.',
  },
};
