// Generates the list of metrics, and finds the metrics that the source records.
import { type MetricHelp, metricHelp } from '../../../src/platform/metrics/metric-help.ts';
import { processMetrics } from '../../../src/platform/metrics/runtime.ts';
import { code, commaList, sections } from './markdown.ts';
import { captures, sourceText } from './source-text.ts';

const withLabels = (name: string, { labels }: MetricHelp): string =>
  code(`consul.${name}${labels.length > 0 ? `{${labels.join(',')}}` : ''}`);

/** Any other unit is the thing that the description counts. */
const shownUnits = new Set(['s', 'ms', 'ns', 'bytes']);

function listItem([name, help]: readonly [string, MetricHelp]): string {
  const { type, unit, text } = help;
  return `- ${withLabels(name, help)} (${type}${shownUnits.has(unit) ? `, ${unit}` : ''}): ${text}`;
}

export const metricList = sections('##', metricHelp, (metrics) => {
  const entries = Object.entries(metrics);
  // The descriptions of the state store's metrics only repeat their names.
  if (metrics !== metricHelp['State store']) return entries.map(listItem).join('\n');
  const names = commaList(entries.map(([name, help]) => withLabels(name, help)));
  return `These summaries have the time in ms to apply a log entry, first for all types and then for each:\n\n${names}`;
});

export const processMetricList = processMetrics
  .map(({ name, type, help }) => `- ${code(name)} (${type}): ${help}`)
  .join('\n');

/** The name of each metric in every format that has it. The placeholders, such as `<rpc>`, are kept. */
export const publishedMetricNames: readonly string[] = [
  ...Object.values(metricHelp)
    .flatMap((metrics) => Object.keys(metrics))
    .flatMap((name) => [`consul.${name}`, `consul_${name.replaceAll(/[.-]/g, '_')}`]),
  ...processMetrics.map(({ name }) => name),
];

const typeNames: Readonly<Record<string, string>> = {
  count: 'counter',
  counter: 'counter',
  gauge: 'gauge',
  sample: 'summary',
};

/** Converts the elements of an array literal to a dotted name, with `*` for each computed element. */
const dottedName = (elements: string): string =>
  elements
    .split(',')
    .map((element) => element.trim())
    .filter(Boolean)
    .map((element) => /^'(.*)'$/.exec(element)?.[1] ?? '*')
    .join('.');

/**
 * `inCall` matches a metric name that is passed to a metrics call as an array literal. `inConstant` matches metric
 * names that are defined in constants such as `applySample` or `roleCounters`.
 */
const inCall = /[mM]etrics\??\.(count|gauge|sample)\(\s*(\[[^\]]*\])/g;
const inConstant = /const \w+(Counter|Gauge|Sample)s?(?::[^=]+)? = (\[[^\]]*\]|\{[^}]*\})/g;

const recorded = [...sourceText.matchAll(inCall), ...sourceText.matchAll(inConstant)]
  .flatMap(([, kind = '', literal = '']) =>
    captures(literal, /\[\s*('[^\]]*)\]/g).map((name) => `${typeNames[kind.toLowerCase()]} ${dottedName(name)}`),
  )
  // These names are added by hand, because the source passes them through variables that the patterns above do not
  // match.
  .concat('summary http.*', 'summary dns.domain_query');

const documented = Object.values(metricHelp).flatMap((metrics) =>
  Object.entries(metrics).map(([name, { type }]) => `${type} ${name}`),
);

/**
 * The metric types and names found in the source and those listed in the manual. A source name with a `*` is replaced
 * by the documented names that it matches.
 */
export const metricNames = [
  recorded.flatMap((name) => {
    const pattern = new RegExp(`^${name.replaceAll('.', '\\.').replaceAll('*', '.+')}$`);
    const matches = documented.filter((each) => pattern.test(each));
    return matches.length > 0 ? matches : [name];
  }),
  documented,
] as const;
