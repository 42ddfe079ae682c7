/**
 * Finds likely mistakes in labels and variables: an unknown `SERVICE_CHECK_…`, two keys combined into one, a typo such
 * as `SERVIEC_NAME`, or a port that does not exist. Any other key is valid metadata, so only keys that clearly or
 * nearly match a registrator key are reported.
 */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { editDistance } from '../../../base/lib/index.ts';
import { labelsOf } from '../container/container-facts.ts';
import { checkWords } from './checks/requested-checks.ts';
import { formatPorts } from '../container/container-port.ts';
import { type Candidate, hostPortsOf } from './service-candidate.ts';
import { type EffectiveVariables, controlKeys, isMetadataKey, type Variable, variablePrefix } from '../labels/parse.ts';

/** Returns a message with a suggested fix for each variable of a service that is neither metadata nor a known key. */
export function lintVariables(applied: EffectiveVariables): readonly string[] {
  return [...applied.all()].flatMap((variable): readonly string[] => {
    const { key, source } = variable;
    const check = /^check_(?:\d+_)?(.*)$/.exec(key)?.[1];
    if (check !== undefined) {
      if (checkWords.includes(check) || /^header_./.test(check)) return [];
      // An unknown check key is certainly a mistake, so any known check type or option within an edit distance of one
      // is suggested.
      const near = checkWords.find((word) => editDistance(check, word, 1) === 1);
      const hint = near === undefined ? '' : `; did you mean ${renamed(variable, check, near)}?`;
      return [`${source}: unknown check type or option${hint}`];
    }
    if (key.startsWith('template_')) {
      if (key === 'template_tags' || /^template_meta_./.test(key)) return [];
      const tags = renamed(variable, key, 'template_tags');
      return [`${source}: unknown template; use ${tags} or …_META_<KEY>`];
    }
    const both = splitCombinedKey(key);
    if (both === undefined) return [];
    const names = both.map((each) => renamed(variable, key, each)).join(' or ');
    return [`${source}: the name combines two keys; use ${names}`];
  });
}

/** Splits a key that consists of two reserved registrator keys, such as `name_ignore`. */
function splitCombinedKey(key: string): readonly [string, string] | undefined {
  if (controlKeys.includes(key)) return undefined;
  for (const first of controlKeys) {
    const second = key.slice(first.length + 1);
    if (key.startsWith(`${first}_`) && controlKeys.includes(second)) return [first, second];
  }
  return undefined;
}

interface WrittenName {
  readonly kind: 'env' | 'label';
  readonly name: string;
}

/** Returns the names of all environment variables and labels, including those that are not the registrator's. */
export function writtenNamesOf(inspect: ContainerInspect): readonly WrittenName[] {
  return [
    ...(inspect.Config?.Env ?? []).map((entry): WrittenName => ({ kind: 'env', name: entry.split('=', 1)[0]! })),
    ...Object.keys(labelsOf(inspect)).map((name): WrittenName => ({ kind: 'label', name })),
  ];
}

/** Returns a message if the name has a registrator key after a misspelled prefix, as `SERVIEC_NAME` has. */
export function describeMisspelledPrefix({ kind, name }: WrittenName): readonly string[] {
  const service = variablePrefix.slice(0, -1);
  // Only labels are matched in other spellings, because an application may read a variable such as `service_name`.
  const spelled = kind === 'label' ? name.toUpperCase().replaceAll('-', '_') : name;
  const [, word = '', rest = ''] = /^([A-Z]+)(_(?:\d+_)?[A-Z_]+)$/.exec(spelled) ?? [];
  const key = rest.replace(/^_(?:\d+_)?/, '').toLowerCase();
  const isRegistratorKey = controlKeys.includes(key) || key.startsWith('check_');
  if (!isRegistratorKey || name.startsWith(variablePrefix) || editDistance(word, service, 1) > 1) return [];
  return [`${kind} ${name} is ignored; did you mean ${service + rest}?`];
}

/** Returns a function that describes the probable mistakes in one variable of a container with these ports. */
export function variableLinter(ports: readonly Candidate[]): (variable: Variable) => readonly string[] {
  const byPort = new Set(ports.map(({ port }) => String(port)));
  const byHostPort = new Map(ports.toReversed().flatMap((each) => hostPortsOf(each.reach).map((port) => [port, each])));
  const describeUnknownPort = ({ key, source, scope }: Variable): string | undefined => {
    if (scope.kind !== 'port' || key === 'ignore' || ports.length === 0 || byPort.has(scope.port)) return undefined;
    const intended = byHostPort.get(Number(scope.port));
    return intended === undefined
      ? `${source}: the container has no port ${scope.port}, only ${formatPorts(ports)}`
      : `${source}: ${scope.port} is the host port; use the container port ${intended.port}`;
  };
  return (variable) =>
    [describeTemplateInTags(variable), describeMisspelling(variable), describeUnknownPort(variable)].filter(
      (message) => message !== undefined,
    );
}

function describeTemplateInTags(variable: Variable): string | undefined {
  const { key, value, source } = variable;
  if (key !== 'tags' || !value.includes('{{')) return undefined;
  return `${source} is not a template; for a template, use ${renamed(variable, key, 'template_tags')}`;
}

/** Returns a message with the correct name, if a metadata variable is probably a misspelled registrator key. */
export function describeMisspelling(variable: Variable): string | undefined {
  const { key, source } = variable;
  const near = isMetadataKey(key) ? nearestKey(key) : undefined;
  const effect = variable.isWithheld ? 'is ignored' : 'becomes metadata';
  return near && `${source} ${effect}; did you mean ${renamed(variable, key, near)}?`;
}

export const misspellsName = ({ key }: Variable): boolean =>
  isMetadataKey(key) && /^(?:\d+_)?name$/.test(nearestKey(key) ?? '');

/** Returns the variable's name with its trailing `part` replaced by `word`. */
function renamed({ name, dotted }: Variable, part: string, word: string): string {
  return name.slice(0, name.length - part.length) + (dotted ? word.replaceAll('_', '.') : word.toUpperCase());
}

/** Returns the registrator key that a metadata key probably misspells. */
function nearestKey(key: string): string | undefined {
  const normalized = key.replaceAll('-', '_');
  const [, beforePort = '', port] = /^(.+)_(\d+)$/.exec(normalized) ?? [];
  if (controlKeys.includes(beforePort)) return `${port}_${beforePort}`;
  if (/^(?:health_?check|check)$/.test(normalized)) return 'check_http';
  // Matches the forms `http_check`, `healthcheck_http`, `checks_http` and `chek_http`.
  const [, first = '', rest = ''] = /^(health_check|[a-z]+)_(.+)$/.exec(normalized) ?? [];
  const isCheck = (word: string): boolean => /^health_?check$/.test(word) || editDistance(word, 'check', 1) <= 1;
  if (isCheck(first) && checkWords.includes(rest)) return `check_${rest}`;
  if (isCheck(rest) && checkWords.includes(first)) return `check_${first}`;
  return controlKeys.includes(normalized) ? normalized : nearestControlKey(key);
}

/**
 * Returns the reserved registrator key, such as `name` or `tags`, that `word` probably misspells. A short key is
 * similar to many valid words (`game` is not a typo of `name`). For a short key, only swapped letters and a missing or
 * extra `s` therefore count as a typo.
 */
function nearestControlKey(word: string): string | undefined {
  return controlKeys.find((each) => {
    if (`${word}s` === each || word === `${each}s`) return true;
    if (each.length < 4 || editDistance(word, each, 1) !== 1) return false;
    return each.length > 4 || word.split('').sort().join('') === each.split('').sort().join('');
  });
}
