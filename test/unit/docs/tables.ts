// Generates the manual's reference tables from the source and inserts them into its pages.
import { agentFlags } from '../../../src/base/config/index.ts';
import { connectByNameKeys } from '../../../src/base/config/keys/connect-by-name.ts';
import { dnsKeys, httpKeys, limitKeys } from '../../../src/base/config/keys/apis.ts';
import { gossipKeys, joinKeys, serverKeys } from '../../../src/base/config/keys/cluster.ts';
import {
  checkKeys,
  serviceKeyHelp,
  serviceKeys,
  watchKeyHelp,
  watchKeys,
} from '../../../src/base/config/keys/definitions.ts';
import type { Key } from '../../../src/base/config/keys/key-types.ts';
import { loggingKeys } from '../../../src/base/config/keys/logging.ts';
import { identityKeys, portKeys } from '../../../src/base/config/keys/node.ts';
import { inBlock, valueAt } from '../../../src/base/config/keys/paths.ts';
import { registratorKeys } from '../../../src/base/config/keys/registrator.ts';
import { aclKeys, encryptionKeys, tlsListenerKeys } from '../../../src/base/config/keys/security.ts';
import { serviceAndCheckKeys } from '../../../src/base/config/keys/services.ts';
import { agentKeys, keyRows } from '../../../src/base/config/keys/table.ts';
import { enterpriseKeys, unsafeKeys } from '../../../src/base/config/keys/unsupported.ts';
import type { Schema, Spec } from '../../../src/base/config/schema/types-and-merging.ts';
import { settingsOfFlags } from '../../../src/base/config/sources/agent-flags.ts';
import { checkFields } from '../../../src/base/model/index.ts';
import { checkLabelHelp, checkOptionHelp, labelHelp } from '../../../src/host/registrator/labels/help.ts';
import { controlKeys } from '../../../src/host/registrator/labels/parse.ts';
import { checkWords } from '../../../src/host/registrator/mapping/checks/requested-checks.ts';
import { addressTable } from './address-table.ts';
import { environmentNames, environmentTable } from './environment-table.ts';
import { code, commaList, table } from './markdown.ts';
import { metricList, metricNames, processMetricList } from './metric-table.ts';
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

type Rows = Readonly<Record<string, Key>>;

/** The old and newer names of keys, each with the key that it stands for. */
const alternativeNames = new Map(
  keyRows.flatMap(([key, { oldName, newerName }]) =>
    [oldName, newerName].flatMap((name) => (name === undefined ? [] : [[name, key] as const])),
  ),
);

const registratorBlock: Key = {
  spec: agentKeys['registrator']!,
  help: 'Configures [container registration](#keys-of-the-registrator).',
};

/** The keys of the agent, by their heading in the manual. */
const sections: Readonly<Record<string, Rows>> = {
  'Identity and addresses': identityKeys,
  Ports: portKeys,
  'Join and leave': joinKeys,
  Servers: serverKeys,
  'HTTP and the web UI': httpKeys,
  Limits: limitKeys,
  DNS: dnsKeys,
  'Calls by name': connectByNameKeys,
  'Gossip encryption and TLS': { ...encryptionKeys, ...inBlock('tls.LISTENER', tlsListenerKeys) },
  'Gossip tuning': gossipKeys,
  ACLs: aclKeys,
  'Services, checks and the service mesh': { ...serviceAndCheckKeys, registrator: registratorBlock },
  'Logging, metrics and process': loggingKeys,
  'Unsupported features': unsafeKeys,
};

const describedKeys = (rows: Rows): string[] =>
  Object.keys(rows).filter((key) => (rows[key]!.help ?? rows[key]!.describedWith) !== undefined);

/** Returns the keys in the help of a service, check or watch, whose entries list them with commas. */
const keysIn = (help: Readonly<Record<string, string>>): string[] =>
  Object.keys(help).flatMap((paths) => paths.split(', '));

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

/** Maps each configuration key path to the flag that sets it. */
const flagOfKey = new Map(
  Object.entries(agentFlags).flatMap(([flag, kind]): [string, string][] => {
    const value = { list: ['x'], 'colon-map': { x: 'x' }, bool: true, int: 1, string: 'x' }[kind];
    const { lists, scalars } = settingsOfFlags({ [flag]: value });
    return keyRows
      .filter(([path]) => (valueAt(lists, path) ?? valueAt(scalars, path)) !== undefined)
      .map(([path]) => [path, flag]);
  }),
);

function defaultOrType({ spec, default: preset = '' }: Key): string {
  const showsType = preset === '' || preset === Infinity || typeof preset === 'object';
  return showsType ? typeOf(spec) : code(JSON.stringify(preset));
}

/** Keys with the same description share a row. */
function keyTable(keys: Rows, prefix = ''): string {
  const byDescription = Map.groupBy(describedKeys(keys), (path) => {
    const { describedWith = path, dev, reloadable } = keys[path]!;
    const devNote = dev === undefined ? '' : ` With \`-dev\`: ${code(JSON.stringify(dev))}.`;
    return `${keys[describedWith]!.help}${devNote}${reloadable ? ' Reloadable.' : ''}`;
  });
  const rows = [...byDescription].map(([description, paths]) => {
    const names = paths.flatMap((path) => {
      const flag = flagOfKey.get(prefix + path);
      return flag === undefined ? [path] : [path, `-${flag}`];
    });
    const values = paths.map((path) => defaultOrType(keys[path]!));
    const shown = new Set(values).size === 1 ? values.slice(0, 1) : values;
    return [names.map(code).join('<br>'), shown.filter(Boolean).join('<br>'), description];
  });
  return table(['Key', 'Default or type', 'Description'], rows);
}

/** Lists the keys of a service, check or watch, with every type other than a string. */
function definitionTable(schema: Schema, help: Readonly<Record<string, string>>): string {
  const specs = new Map(leavesOf(schema));
  const withType = (path: string): string => {
    const type = typeOf(specs.get(path)!);
    return type === '' || type === 'string' ? code(path) : `${code(path)} (${type})`;
  };
  return table(
    ['Key', 'Description'],
    Object.entries(help).map(([paths, text]) => [paths.split(', ').map(withType).join('<br>'), text]),
  );
}

function labelTable(help: Readonly<Record<string, string>>): string {
  const rows = Object.entries(help).map(([labels, text]) => {
    const names = labels.split(', ').map((label) => (/^[A-Z]/.test(label) ? code(label) : label));
    return [names.join(', '), text];
  });
  return table(['Label', 'Description'], rows);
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

const checkKeyHelp = Object.fromEntries(
  checkFields
    .flatMap(([, { key, help }]) => (key === undefined ? [] : [[key, help] as const]))
    .sort(([a], [b]) => a.localeCompare(b, 'en')),
);
const checkOptions = {
  ...checkOptionHelp,
  ...Object.fromEntries(
    checkFields.flatMap(([, { label, help }]) => (label ? [[`SERVICE_CHECK_${label}`, help]] : [])),
  ),
};

const documented = new Set([...Object.values(sections).flatMap(describedKeys), ...alternativeNames.keys()]);
/** The keys and blocks that have no effect, except those that other tables document. */
const ineffective = new Set(
  keyRows
    .filter(([path, { noEffect }]) => noEffect !== undefined || path in enterpriseKeys)
    .map(([path]) => common(path))
    .filter((path) => !documented.has(path)),
);
const isIneffective = (path: string): boolean =>
  [...ineffective].some((key) => path === key || path.startsWith(`${key}.`));

/** Every key of the agent that the manual names. */
export const agentKeyNames: readonly string[] = [...documented, ...ineffective];

/** The generated tables, by the name of their marker in the manual. */
export const tables: Readonly<Record<string, string>> = {
  'agent keys': Object.entries(sections)
    .map(([title, rows]) => `### ${title}\n\n${keyTable(rows)}`)
    .join('\n\n'),
  'registrator keys': keyTable(registratorKeys, 'registrator.'),
  'service keys': definitionTable(serviceKeys, serviceKeyHelp),
  'check keys': definitionTable(checkKeys, checkKeyHelp),
  'watch keys': definitionTable(watchKeys, watchKeyHelp),
  'alternative names': commaList([...alternativeNames].map(([name, key]) => `${code(name)} (${code(key)})`)),
  'keys without effect': commaList([...ineffective].sort().map(code)),
  labels: labelTable(labelHelp),
  'check labels': labelTable(checkLabelHelp),
  'check options': labelTable(checkOptions),
  metrics: metricList,
  'process metrics': processMetricList,
  'environment variables': environmentTable,
  'address sources': addressTable,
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
  'registrator keys': [Object.keys(registratorKeys), describedKeys(registratorKeys)],
  'service keys': [leavesOf(serviceKeys).map(([path]) => path), keysIn(serviceKeyHelp)],
  'check keys': [Object.keys(checkKeys), Object.keys(checkKeyHelp)],
  'watch keys': [leavesOf(watchKeys).map(([path]) => path), keysIn(watchKeyHelp)],
  'metrics (src/platform/metrics/metric-help.ts)': metricNames,
  'environment variables (src/base/config/schema/environment-help.ts)': environmentNames,
  'HTTP routes (src/http/routes/route-table.ts)': routeNames,
  labels: [controlKeys, labelKeys(labelHelp)],
  'check labels': [
    checkWords.map((word) => `check_${word}`),
    [...labelKeys(checkLabelHelp), ...labelKeys(checkOptions)],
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
    ...Object.keys(inBlock('registrator', registratorKeys)),
    ...ineffective,
  ].flatMap((path) => path.split('.').map((_, from, parts) => parts.slice(from).join('.'))),
);
