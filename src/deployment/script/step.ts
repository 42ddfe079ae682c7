/**
 * The steps that deploy/workstation/application.sh can take. Each is a function of that script, and one line of the
 * planner's output.
 */
import type { PortOrigin } from '../../host/registrator/index.ts';

type Names = readonly string[];

/** What new containers must show. `registered` needs passing services, and `completed` the exit code 0. */
export type Condition = 'registered' | 'running' | 'running-or-completed' | 'completed';

/**
 * What a wait accepts from unchanged containers. `warnings` accepts a check in the state `warning`, unless the container
 * has never passed. `faults` also accepts a container with a fault while it takes calls, as between its crashes.
 */
export type Tolerance = 'warnings' | 'faults';

export type ImageStepKind = 'pull' | 'try_pull' | 'pull_or_build' | 'build';

export type Round = 'survey' | 'images';

export type PreparationStep =
  /** Each image has one of the services that use it. `images` lists the images for the output. */
  | readonly [ImageStepKind, host: string, images: string, ...services: Names]
  | readonly ['find_images', host: string, moment: 'initial' | 'obtained', ...images: Names]
  | readonly ['list_built_images', host: string, ...repositories: Names]
  /** Each image takes three arguments: its name, the ID that a store keeps, and the ID that had this name before the pulls. */
  | readonly ['keep_images' | 'tag_kept_images', host: string, ...images: Names]
  | readonly ['provide_image', host: string, image: string, ifMissing: 'pull' | 'never']
  | readonly ['copy_image', host: string, from: string, reference: string, id: string]
  /** Lets the builds use a copy of their context, if its modes are not those that Git records. */
  | readonly ['normalize_context', host: '-', service: string, context: string]
  /** This form leaves the context as it is if that gives the image which a store runs. */
  | readonly [
      'normalize_context',
      host: '-',
      service: string,
      context: string,
      builder: string,
      image: string,
      id: string,
    ]
  /** Makes the script ask for further steps, with the results of these. */
  | readonly ['complete_round', host: '-', Round]
  | readonly ['inspect_images', host: string, ...images: Names]
  | readonly ['measure_volumes' | 'list_networks' | 'list_services' | 'read_capabilities', host: string]
  | readonly ['read_resolver' | 'list_copies', host: string, agentImage: string]
  /** Computes the digest of a file or a directory on the workstation. */
  | readonly [
      'describe_file',
      host: '-',
      index: number,
      path: string,
      mebibytesMax: number,
      entriesMax: number,
      ...omitted: Names,
    ]
  /** Reports whether a path of the workstation has content, and whether Git tracks that. */
  | readonly ['inspect_path', host: '-', index: number, path: string, ...omitted: Names]
  | readonly ['list_data', host: string, agentImage: string, ...names: Names]
  /** Lists the files at a path of a host. A fingerprint covers all of them, which takes longer. */
  | readonly [
      'list_contents',
      host: string,
      agentImage: string,
      detail: 'names' | 'fingerprint',
      namesMax: number,
      path: string,
      ...omitted: Names,
    ]
  | readonly ['list_local_contents', host: '-', namesMax: number, path: string, ...omitted: Names]
  /** Sets the override file that Compose gets for a host in all later steps. */
  | readonly ['set_additions', host: string, text: string, ...services: Names]
  | readonly ['check_external' | 'dry_run', host: string, ...services: Names]
  | readonly ['compare_content', host: string, container: string, path: string, content: string]
  | readonly ['compare_variable', host: string, container: string, path: string, variable: string];

/**
 * Connects from a service's container to each target. `portolan deployment-probe` describes their form. A failure ends the
 * command, or is only a warning. With `unless-refused`, it is a warning if the port refuses the connection. With `if-required`,
 * it is a warning unless `require` or `observe` has recorded the target.
 */
export type ConnectStep = readonly [
  'connect',
  host: string,
  service: string,
  agentImage: string,
  failure: 'error' | 'if-required' | 'unless-refused' | 'warning',
  ...targets: Names,
];

export type Step =
  | ConnectStep
  | readonly ['require', service: string, failure: 'error', ...targets: Names]
  /** Requires those of the targets to which the service's current container can connect. */
  | readonly ['observe', host: string, service: string, agentImage: string, ...targets: Names]
  /** Names a step that checks the old containers after a return to them. */
  | readonly ['on_return', ...ConnectStep]
  | readonly ['on_return', 'await_previous', host: string, condition: Condition, ...containers: Names]
  /** Names the networks on which `reload_proxies` looks for nginx and HAProxy. A return to the old containers also reloads them. */
  | readonly ['set_networks', agentImage: string, ...networks: Names]
  | readonly ['reload_proxies']
  | readonly ['remove_networks', host: string]
  /** Warns of the ports on which a service listens although other hosts cannot reach them. */
  | readonly [
      'check_ports',
      host: string,
      service: string,
      agentImage: string,
      failure: 'error' | 'warning',
      declared: string,
    ]
  /** Connects to private ports. Each destination has three words: its host, its ports, and a container's calls to them. */
  | readonly ['check_paths', host: string, failure: 'error' | 'warning', ...destinations: Names]
  /** Tells the agent where the cluster ports of the next new containers come from. */
  | readonly ['set_port_origin', PortOrigin]
  | readonly [
      'copy_file',
      host: string,
      agentImage: string,
      directory: string,
      digest: string,
      path: string,
      ...omitted: Names,
    ]
  /** The path of a directory ends with a slash. */
  | readonly ['create_mount_points', host: string, agentImage: string, directory: string, ...paths: Names]
  | readonly ['link_data', host: string, agentImage: string, root: string, name: string, hostPath: string]
  | readonly ['create_data', host: string, agentImage: string, root: string, name: string, template: string]
  /** Creates the data with the files that Git tracks in its template. */
  | readonly [
      'seed_data',
      host: string,
      agentImage: string,
      root: string,
      name: string,
      template: string,
      ...omitted: Names,
    ]
  /** Removes the copies, except those that a container mounts. */
  | readonly ['remove_copies', host: string, agentImage: string, directory: string, ...names: Names]
  /** Selects the host and the service of the next steps. An interrupted deployment ends here. */
  | readonly ['begin', host: string, project: string, service: string, message: string]
  /** Until `commit`, a failure removes the service's other containers and puts these into service again. */
  | readonly ['keep', host: string, ...containers: Names]
  | readonly ['commit']
  /** Sets the text that is printed after a failure. */
  | readonly ['advise', text: string]
  | readonly ['up', ...options: Names]
  /** Starts the containers that `up --no-start` has created. */
  | readonly ['start_new']
  /** Starts the new version as a one-off container, with the mounts that it will inherit from the old one. */
  | readonly ['trial', name: string, ...volumes: Names]
  /** Renames a kept container, and keeps it from starting at a reboot. A return undoes both. */
  | readonly ['set_aside', container: string, newName: string, restartPolicy: string]
  | readonly ['take_names', ...names: Names]
  | readonly ['set_restart', host: string, container: string, policy: string]
  | readonly [
      'run_hook',
      host: string,
      container: string,
      user: string,
      directory: string,
      isPrivileged: string,
      variables: string,
      ...command: Names,
    ]
  /** Ends the next waits as soon as a new container is unhealthy or keeps restarting. */
  | readonly ['fail_early', restartsMax: number]
  /** Applies to the waits of the current row. */
  | readonly ['tolerate', Tolerance]
  /** Adds a sentence to the final summary, which then does not claim that everything is up to date. */
  | readonly ['qualify_result', host: '-', text: string]
  | readonly ['await', condition: Condition, stableSeconds: number]
  /** With a minimum of 1, the containers are drained only if another instance is healthy. */
  | readonly ['drain', host: string, minimum: 0 | 1, ...containers: Names]
  | readonly ['stop' | 'remove' | 'resume', host: string, ...containers: Names]
  | readonly ['rename', host: string, from: string, to: string]
  /** The remaining steps are the results of `ps`, `logs`, `exec` and `run`. A label is a host, followed by spaces. */
  | readonly ['print', text: string]
  | readonly ['select_logs', label: string]
  | readonly ['select_container', host: string, container: string]
  | readonly ['select_task', host: string, imageId: string, ...hostname: Names];

export const asWarning = ([kind, host, service, image, , ...targets]: ConnectStep): ConnectStep => [
  kind,
  host,
  service,
  image,
  'warning',
  ...targets,
];

/** The words are escaped for `printf %b`, so that the script can split a line at spaces and expands nothing else. */
export function formatStep(step: Step | PreparationStep): string {
  const escape = (character: string): string =>
    [...Buffer.from(character)].map((byte) => `\\0${byte.toString(8).padStart(3, '0')}`).join('');
  // `\c` ends the output of printf, and so stands for an empty word.
  return step.map((word) => String(word).replaceAll(/[^\w./:=@,-]/gu, escape) || '\\c').join(' ');
}
