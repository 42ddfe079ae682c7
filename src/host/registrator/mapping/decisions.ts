/**
 * Defines the records that explain why a value was chosen or a port was skipped, and how to change that. Suggested
 * settings are structured data, so the UI and CLI can format them without duplicating the registrator's rules.
 */

/** A suggested setting that changes a decision. */
export interface Setting {
  /**
   * - `label`: Set a container label, or an environment variable with the same name.
   * - `port`: Publish a port of the container.
   * - `network`: Attach the container to an additional network.
   * - `flag`: Set a registrator option, which affects all containers.
   */
  readonly what: 'label' | 'port' | 'network' | 'flag';
  /** The label (`SERVICE_NAME`), container port (`80/tcp`), network name or `portolan registrator` flag (`-ip`). */
  readonly name: string;
  /**
   * The current value or an example. For `port`, it is the host port, or "" to let Docker choose one. For `network`, it
   * is the comma-separated list of the service's networks in its Compose file, and `name` is then new to that file.
   */
  readonly value?: string;
  /** For `flag`, the equivalent key in the agent's configuration, such as `registrator.ip`. */
  readonly key?: string;
  /** The name of the container that needs the setting, if it is a different container. */
  readonly container?: string;
  /** The effect of the setting, given if there are several options: "registers the address …". */
  readonly effect?: string;
}

/** A decision and why it was taken. */
export interface Decision {
  /** What was decided: `name`, `id`, `address`, `port`, `tags` or `check …`. */
  readonly what: string;
  /** "" if there is no value, as for a service without tags. */
  readonly value: string;
  readonly because: string;
  /** The settings that change the value, most common first. Empty if no setting does. */
  readonly set: readonly Setting[];
}

/** A port that is not registered, as the API and other agents get it. The rules of the mapping use `Skip`. */
export interface Skipped {
  /** `80/tcp`, or "" for the whole container. */
  readonly port: string;
  readonly reason: string;
  /** A sentence that explains how to get the port registered. */
  readonly hint: string;
  /** The hint as structured settings, most common first. Empty if there is nothing to set. */
  readonly set: readonly Setting[];
  /** The name of `isIntentional` in JSON: the user has chosen this or there is nothing to register. */
  readonly meant: boolean;
}

/**
 * The options that explanations refer to, each with its `portolan registrator` flag and its agent configuration key.
 */
const flags = {
  advertise: { name: '-advertise', key: 'advertise_addr' },
  ip: { name: '-ip', key: 'registrator.ip' },
  nameFrom: { name: '-name-from', key: 'registrator.name_from' },
  internal: { name: '-internal', key: 'registrator.internal' },
  explicit: { name: '-explicit', key: 'registrator.explicit' },
  useIpFromLabel: { name: '-useIpFromLabel', key: 'registrator.use_ip_from_label' },
  tags: { name: '-tags', key: 'registrator.tags' },
  tagsFromLabels: { name: '-tags-from-labels', key: 'registrator.tags_from_labels' },
  include: { name: '-include', key: 'registrator.include' },
  exclude: { name: '-exclude', key: 'registrator.exclude' },
  labelSelector: { name: '-label-selector', key: 'registrator.label_selector' },
  loopback: { name: '-loopback', key: 'registrator.loopback' },
  healthStarting: { name: '-health-starting', key: 'registrator.health_starting' },
  delayUntilHealthy: { name: '-delay-until-healthy', key: 'registrator.delay_until_healthy' },
  hostname: { name: '-hostname', key: 'registrator.hostname' },
  cleanup: { name: '-cleanup', key: 'registrator.cleanup' },
  naming: { name: '-naming', key: 'registrator.naming' },
  meta: { name: '-meta', key: 'registrator.meta' },
  publishEnv: { name: '-publish-env', key: 'registrator.publish_env' },
  scriptChecks: { name: '-script-checks', key: 'enable_script_checks' },
  autoMeta: { name: '-auto-meta', key: 'registrator.auto_meta' },
} as const satisfies Readonly<Record<string, { readonly name: string; readonly key: string }>>;

export function flagSetting(flag: keyof typeof flags, value?: string, effect?: string): Setting {
  return { what: 'flag', ...flags[flag], ...withoutUndefined({ value, effect }) };
}

export function labelSetting(name: string, value?: string, effect?: string): Setting {
  return { what: 'label', name, ...withoutUndefined({ value, effect }) };
}

/** @param port The container port, such as `80/tcp`. */
export function publishSetting(port: string, hostPort?: string, effect?: string): Setting {
  return { what: 'port', name: port, ...withoutUndefined({ value: hostPort, effect }) };
}

/** Scopes a label to one port: `SERVICE_IGNORE` becomes `SERVICE_443_IGNORE`. */
export function forPort(setting: Setting, port: number): Setting {
  if (setting.what !== 'label' || setting.name === 'SERVICE_CLUSTER_PORTS') return setting;
  return { ...setting, name: setting.name.replace(/^SERVICE_(?!\d)/, `SERVICE_${port}_`) };
}

function withoutUndefined<T extends Readonly<Record<string, string | undefined>>>(
  values: T,
): { [K in keyof T]?: string } {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: string;
  };
}
