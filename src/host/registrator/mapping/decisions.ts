/** Builds the settings that the explanation of a value or of a skipped port suggests. */
import type { Setting } from '../../../base/model/index.ts';

export type { Decision, Setting, Skipped } from '../../../base/model/index.ts';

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
