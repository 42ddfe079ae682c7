// Generates the manual's reference tables from the source and inserts them into its pages.
import { agentFlags, loadConfig } from '../../../src/config/index.ts';
import { defaults } from '../../../src/config/schema/defaults.ts';
import {
  agentKeyHelp,
  checkKeyHelp,
  registratorKeyHelp,
  serviceKeyHelp,
  watchKeyHelp,
} from '../../../src/config/schema/key-help.ts';
import { agentKeys } from '../../../src/config/schema/keys.ts';
import type { Schema, Spec } from '../../../src/config/schema/types-and-merging.ts';
import { unsupportedKeys } from '../../../src/config/schema/unsupported.ts';
import { settingsOfFlags } from '../../../src/config/sources/agent-flags.ts';
import { checkLabelHelp, checkOptionHelp, labelHelp } from '../../../src/registrator/labels/help.ts';
import { controlKeys } from '../../../src/registrator/labels/parse.ts';
import { checkWords } from '../../../src/registrator/mapping/checks/checks.ts';
import { environmentNames, environmentTable } from './environment-table.ts';
import { metricNames, metricTable, processMetricTable } from './metric-table.ts';
import { routeNames, routeTable } from './route-table.ts';
import { cliTables } from './cli-reference.ts';

/** The keys whose nested keys are documented in separate tables, so `leavesOf` does not descend into them. */
const definitions = ['service', 'services', 'check', 'checks', 'watches', 'registrator', 'sidecar_service'];

/** Returns the path and spec of every leaf key. */
function leavesOf(schema: Schema, prefix = ''): [string, Spec][] {
  return Object.entries(schema).flatMap(([key, spec]): [string, Spec][] => {
    const path = prefix + key;
    if (typeof spec === 'string' || definitions.includes(key)) return [[path, spec]];
    if ('block' in spec) return leavesOf(spec.block, `${path}.`);
    return 'blocks' in spec ? leavesOf(spec.blocks, `${path}.`) : leavesOf(spec.mapOf, `${path}.NAME.`);
  });
}

/**
 * Replaces the listener name in a `tls` key path with `LISTENER`, because all four listeners have the same keys and are
 * documented once.
 */
const common = (path: string): string => path.replace(/^tls\.\w+/, 'tls.LISTENER');

const blocks = (spec: Spec): Schema => {
  if (typeof spec === 'object' && 'blocks' in spec) return spec.blocks;
  if (typeof spec === 'object' && 'block' in spec) return spec.block;
  throw new Error('no block');
};

const typeNames: Readonly<Record<string, string>> = {
  bool: 'boolean',
  int: 'number',
  float: 'number',
  string: 'string',
  strings: 'list',
  map: 'map',
  multimap: 'map',
  freeform: 'map',
  freeforms: 'list',
};
const typeOf = (spec: Spec): string => {
  if (typeof spec === 'object') return 'blocks' in spec ? 'blocks' : 'block';
  return typeNames[spec] ?? '';
};

const at = (holder: unknown, path: string): unknown =>
  path
    .split('.')
    .reduce<unknown>(
      (inner, key) => (typeof inner === 'object' && inner !== null ? Reflect.get(inner, key) : undefined),
      holder,
    );

/** Maps each configuration key path to the flag that sets it. */
const flagOfKey = new Map(
  Object.entries(agentFlags).flatMap(([flag, kind]): [string, string][] => {
    const value = { list: ['x'], 'colon-map': { x: 'x' }, bool: true, int: 1, string: 'x' }[kind];
    const { lists, scalars } = settingsOfFlags({ [flag]: value });
    return leavesOf(agentKeys)
      .concat(leavesOf(blocks(agentKeys.registrator), 'registrator.'))
      .filter(([path]) => path !== 'registrator' && (at(lists, path) ?? at(scalars, path)) !== undefined)
      .map(([path]) => [path, flag]);
  }),
);

const cell = (text: string): string => text.replaceAll('|', '\\|');

function keyTable(schema: Schema, help: Readonly<Record<string, string>>, presets: unknown, prefix = ''): string {
  const specs = new Map(leavesOf(schema).map(([path, spec]) => [common(path), spec]));
  const rows = Object.entries(help).map(([path, text]) => {
    const spec = specs.get(path);
    if (spec === undefined) throw new Error(`the manual documents ${path}, which is not a configuration key`);
    const flag = flagOfKey.get(prefix + path);
    const preset = at(presets, path);
    const value = preset === undefined || preset === Infinity ? typeOf(spec) : `\`${JSON.stringify(preset)}\``;
    return `| \`${path}\`${flag === undefined ? '' : `<br>\`-${flag}\``} | ${value} | ${cell(text)} |`;
  });
  return ['| Key and flag | Default or type | Description |', '| --- | --- | --- |', ...rows].join('\n');
}

function labelTable(help: Readonly<Record<string, string>>): string {
  const rows = Object.entries(help).map(([labels, text]) => {
    const names = labels.split(', ').map((label) => (/^[A-Z]/.test(label) ? `\`${label}\`` : label));
    return `| ${names.join(', ')} | ${cell(text)} |`;
  });
  return ['| Label | Description |', '| --- | --- |', ...rows].join('\n');
}

/**
 * Returns the key of every `SERVICE_…` label in a help table, in the registrator's internal form: lower case and
 * without the prefix.
 */
function labelKeys(help: Readonly<Record<string, string>>): string[] {
  return Object.keys(help)
    .flatMap((labels) => [...labels.matchAll(/(?:^|, )SERVICE_(\w+)/g)].map(([, word = '']) => word.toLowerCase()))
    .filter((key) => !/^(?:template_|check_header_|region$)/.test(key));
}

const serviceKeys = blocks(agentKeys.services);
const registratorKeys = blocks(agentKeys.registrator);
const registratorDefaults = {
  ...Object.fromEntries(
    Object.entries(registratorKeys).flatMap(([key, spec]) => (spec === 'bool' ? [[key, false]] : [])),
  ),
  enabled: undefined,
  deregister: 'always',
  drain_on_stop: true,
  keep_critical: '0s',
  resync: '60s',
  naming: 'compatible',
  name_from: 'image',
  default_check: 'none',
  label_namespace: 'portolan',
  check_target: 'service',
  health_starting: 'critical',
  flap_count: 5,
  flap_window: '5m',
};

/** Returns whether the defaults listed here match the actual defaults. */
export function registratorDefaultsHold(): boolean {
  const load = (registrator: object): string => {
    const file = { path: 'c.json', text: JSON.stringify({ data_dir: '/d', registrator }), format: 'json' } as const;
    return JSON.stringify(loadConfig({ flags: {}, files: [file], host: { hostname: 'box', interfaces: [] } }).config);
  };
  return load({}) === load(registratorDefaults);
}

const documented = new Set(Object.values(agentKeyHelp).flatMap((help) => Object.keys(help)));
/** The keys and blocks that have no effect, except those that other tables document. */
const ineffective = new Map(
  [...unsupportedKeys()]
    .map(([path, reason]) => [common(path), reason] as const)
    .filter(([path]) => !documented.has(path)),
);
const isIneffective = (path: string): boolean =>
  [...ineffective.keys()].some((key) => path === key || path.startsWith(`${key}.`));

const ineffectiveTable = (): string =>
  [
    '| Key | Reason or alternative |',
    '| --- | --- |',
    ...[...ineffective].map(([path, reason]) => `| \`${path}\` | ${cell(reason)} |`),
  ].join('\n');

/** The generated tables, by the name of their marker in the manual. */
export const tables: Readonly<Record<string, string>> = {
  'agent keys': Object.entries(agentKeyHelp)
    .map(([title, help]) => `### ${title}\n\n${keyTable(agentKeys, help, defaults)}`)
    .join('\n\n'),
  'registrator keys': keyTable(registratorKeys, registratorKeyHelp, registratorDefaults, 'registrator.'),
  'service keys': keyTable(serviceKeys, serviceKeyHelp, {}),
  'check keys': keyTable(blocks(agentKeys.checks), checkKeyHelp, {}),
  'watch keys': keyTable(blocks(agentKeys.watches), watchKeyHelp, {}),
  'keys without effect': ineffectiveTable(),
  labels: labelTable(labelHelp),
  'check labels': labelTable(checkLabelHelp),
  'check options': labelTable(checkOptionHelp),
  metrics: metricTable,
  'process metrics': processMetricTable,
  'environment variables': environmentTable,
  'http routes': routeTable,
  ...cliTables,
};

/** For each table, the names in the source and the names in the manual. */
export const sourceAndManualNames: Readonly<
  Record<string, readonly [source: readonly string[], manual: readonly string[]]>
> = {
  'agent keys': [
    leavesOf(agentKeys)
      .map(([path]) => common(path))
      .filter((path) => documented.has(path) || !isIneffective(path)),
    [...documented],
  ],
  'registrator keys': [Object.keys(registratorKeys), Object.keys(registratorKeyHelp)],
  'service keys': [leavesOf(serviceKeys).map(([path]) => path), Object.keys(serviceKeyHelp)],
  'check keys': [Object.keys(blocks(agentKeys.checks)), Object.keys(checkKeyHelp)],
  'watch keys': [leavesOf(blocks(agentKeys.watches)).map(([path]) => path), Object.keys(watchKeyHelp)],
  'metrics (src/platform/metrics/metric-help.ts)': metricNames,
  'environment variables (src/config/schema/environment-help.ts)': environmentNames,
  'HTTP routes (src/http/routes/route-table.ts)': routeNames,
  labels: [controlKeys, labelKeys(labelHelp)],
  'check labels': [
    checkWords.map((word) => `check_${word}`),
    [...labelKeys(checkLabelHelp), ...labelKeys(checkOptionHelp)],
  ],
};

/** Inserts the tables between their markers: `<!-- made from the source: labels -->` … `<!-- end -->`. */
export function insertTables(markdown: string): string {
  return markdown.replaceAll(
    /(<!-- made from the source: ([\w ]+) -->\n)[^]*?(<!-- end -->)/g,
    (_, start: string, name: string, end: string) => {
      const table = tables[name];
      if (table === undefined) throw new Error(`unknown table "${name}"`);
      return `${start}\n${table}\n\n${end}`;
    },
  );
}

/**
 * All names by which the manual may refer to a configuration key or block. The set contains each full path and each of
 * its suffixes, such as `registrator.name_from` and `name_from`.
 */
export const keyNames: ReadonlySet<string> = new Set(
  [
    ...Object.keys(agentKeys),
    ...Object.values(sourceAndManualNames).flatMap(([source]) => source),
    ...leavesOf(registratorKeys, 'registrator.').map(([path]) => path),
    ...ineffective.keys(),
  ].flatMap((path) => path.split('.').map((_, from, parts) => parts.slice(from).join('.'))),
);
