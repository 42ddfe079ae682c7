/**
 * Why a value is as it is or a port is left out, and what to set to change that. Settings are data: pages and commands
 * make lines to copy from them and need to know no rule of the registrator.
 */

/** One way to change something. */
export interface Setting {
  /**
   * - `label`: a label of the container; an environment variable of the same name does, too.
   * - `port`: publish a port of the container.
   * - `network`: attach the container to a network.
   * - `flag`: an option of the registrator, for all containers.
   */
  readonly what: 'label' | 'port' | 'network' | 'flag';
  /** `SERVICE_NAME`; the container's port, `80/tcp`; the network's name; the flag of `portolan registrator`, `-ip`. */
  readonly name: string;
  /** The value now, or an example; the host's port for `port`. */
  readonly value?: string;
  /** For `flag`: the key that means the same in an agent's configuration, `registrator.ip`. */
  readonly key?: string;
  /** Name of the container to set it on, when it is another one. */
  readonly container?: string;
  /** What comes of it, where there are several ways: "registers the address …". */
  readonly effect?: string;
}

/** A decision and why it was taken. */
export interface Decision {
  /** `name`, `id`, `address`, `port`, `tags`, `check …`. */
  readonly what: string;
  /** "" for nothing, as with a service without tags. */
  readonly value: string;
  readonly because: string;
  /** Ways to change it, the most usual first; empty when nothing does. */
  readonly set: readonly Setting[];
}

/** A port that is not registered. */
export interface Skipped {
  /** `80/tcp`, or "" for the whole container. */
  readonly port: string;
  readonly reason: string;
  /** What to set so that it is registered, as a sentence. */
  readonly hint: string;
  /** The same as data, the most usual first; empty when there is nothing to set. */
  readonly set: readonly Setting[];
  /** Somebody asked for it, or there is nothing to register: no news for those who look for trouble. */
  readonly meant: boolean;
}

/** Options that explanations name: flag of `portolan registrator` and key of the agent. */
const flags = {
  advertise: { name: '-advertise', key: 'advertise_addr' },
  ip: { name: '-ip', key: 'registrator.ip' },
  nameFrom: { name: '-name-from', key: 'registrator.name_from' },
  internal: { name: '-internal', key: 'registrator.internal' },
  explicit: { name: '-explicit', key: 'registrator.explicit' },
  useIpFromLabel: { name: '-useIpFromLabel', key: 'registrator.use_ip_from_label' },
  tags: { name: '-tags', key: 'registrator.tags' },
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
  scriptChecks: { name: '-script-checks', key: 'enable_script_checks' },
  autoMeta: { name: '-auto-meta', key: 'registrator.auto_meta' },
} as const satisfies Readonly<Record<string, { readonly name: string; readonly key: string }>>;

export function byFlag(flag: keyof typeof flags, value?: string, effect?: string): Setting {
  return { what: 'flag', ...flags[flag], ...given({ value, effect }) };
}

export function byLabel(name: string, value?: string, effect?: string): Setting {
  return { what: 'label', name, ...given({ value, effect }) };
}

/** @param port `80/tcp` */
export function byPublishing(port: string, hostPort?: string, effect?: string): Setting {
  return { what: 'port', name: port, ...given({ value: hostPort, effect }) };
}

/** The same setting for one port alone: `SERVICE_443_IGNORE` for `SERVICE_IGNORE`. */
export function forPort(setting: Setting, port: number): Setting {
  if (setting.what !== 'label') return setting;
  return { ...setting, name: setting.name.replace(/^SERVICE_(?!\d)/, `SERVICE_${port}_`) };
}

function given<T extends Readonly<Record<string, string | undefined>>>(values: T): { [K in keyof T]?: string } {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as {
    [K in keyof T]?: string;
  };
}
