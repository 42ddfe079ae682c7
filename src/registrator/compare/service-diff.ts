/**
 * Lists the client-visible differences between a registered service and the service that this registrator would
 * register. Each difference includes its cause and the settings that preserve the current value.
 */
import { type CheckDefinition, checkTypeOf } from '../../model/index.ts';
import type { HeldService } from '../backend.ts';
import { controlKeys } from '../labels/parse.ts';
import { fedCheckId } from '../mapping/checks.ts';
import { byFlag, byLabel, type Decision, type Setting } from '../mapping/decisions.ts';
import { isLoopback } from '../mapping/ip.ts';
import { hidden, looksSecret } from '../mapping/secrets.ts';
import type { DesiredService } from '../mapping/service-builder.ts';
import { metaKeys } from '../reconcile/ownership.ts';
import type { Settings } from '../settings.ts';
import type { Surveyed } from './dry-run.ts';

export interface Finding {
  /** `service` (one side has none), `host name`, `id`, `name`, `address`, `port`, `tag`, `metadata KEY` or `check`. */
  readonly what: string;
  /** The current value, or "" if there is none. */
  readonly registered: string;
  /** The value that Portolan would register, or "" if there is none. */
  readonly portolan: string;
  readonly because: string;
  /** The settings that preserve the current value, most common first. Empty if no setting does. */
  readonly set: readonly Setting[];
}

/** A desired service and its container. */
export interface Wanted {
  readonly surveyed: Surveyed;
  readonly service: DesiredService;
}

/** A desired service and its registered counterpart. */
export interface Pair extends Wanted {
  readonly held: HeldService;
}

export const publishedTwice = 'the port is published several times; registrator registers one of them';

/** @param pairs All matched services. A value that they all share is attributed to a flag. */
export function differencesOf(pair: Pair, pairs: readonly Pair[], settings: Settings): readonly Finding[] {
  return [
    ...nameOf(pair, settings),
    ...placeOf(pair),
    ...tagsOf(pair, pairs, settings),
    ...metaOf(pair, settings),
    ...checksOf(pair, settings),
  ];
}

export function decisionOf({ decisions }: DesiredService, what: string): Decision {
  return decisions.find((each) => each.what === what) ?? { what, value: '', because: '', set: [] };
}

/** Returns the label that controls a decision, set to `value`. */
export function labelsWith({ set }: Decision, value: string): readonly Setting[] {
  const label = set.find(({ what }) => what === 'label');
  return label === undefined ? [] : [byLabel(label.name, value)];
}

/** Returns the port inside the container. */
export const portIn = ({ port }: DesiredService): number => Number.parseInt(port, 10);

/** Returns a prefix such as `SERVICE_80_` if the container registers several ports, and `SERVICE_` otherwise. */
export function prefixOf({ mapping }: Surveyed, service: DesiredService): string {
  return mapping.services.some((each) => portIn(each) !== portIn(service)) ? `SERVICE_${portIn(service)}_` : 'SERVICE_';
}

export const at = (address: string, port: number): string =>
  address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`;

function nameOf({ service, held }: Pair, { naming }: Settings): Finding[] {
  const { name } = service.definition;
  if (held.name === name) return [];
  const decision = decisionOf(service, 'name');
  const suffix = `-${portIn(service)}`;
  const isSuffix = held.name === `${name}${suffix}` || name === `${held.name}${suffix}`;
  const set = [
    ...(isSuffix && naming !== 'compatible' ? [byFlag('naming', 'compatible')] : []),
    ...(decision.because.startsWith('label com.') ? [byFlag('nameFrom', 'image')] : []),
    ...labelsWith(decision, held.name),
  ];
  return [{ what: 'name', registered: held.name, portolan: name, because: decision.because, set }];
}

function placeOf({ surveyed, service, held }: Pair): Finding[] {
  const { address = '', port = 0, taggedAddresses } = service.definition;
  const prefix = prefixOf(surveyed, service);
  const inside = Object.values(surveyed.inspect.NetworkSettings?.Networks ?? {}).flatMap((network) =>
    [network?.IPAddress, network?.GlobalIPv6Address].filter((each) => each !== undefined && each !== ''),
  );
  const isInternal = (its: string, itsPort: number): boolean => inside.includes(its) && itsPort === portIn(service);
  const internal = isInternal(held.address, held.port);
  const decision = decisionOf(service, 'address');
  const ours = `Portolan: ${decision.because}`;
  if (internal !== isInternal(address, port)) {
    const because = internal
      ? "it is registered with the container's own address, as registrator does with -internal"
      : `it is registered with what the host publishes; ${ours}`;
    const set = [byFlag('internal', String(internal)), byLabel(`${prefix}INTERNAL`, String(internal))];
    const [registered, portolan] = [at(held.address, held.port), at(address, port)];
    return [{ what: 'address', registered, portolan, because, set }];
  }
  const findings: Finding[] = [];
  // A container label takes precedence over the flag.
  const isLabel = /^(?:label|env) /.test(decision.because);
  const ways = (value: string): Setting[] => [
    ...(isLabel ? [] : [byFlag('ip', value)]),
    ...(isLabel ? labelsWith(decision, value) : [byLabel(`${prefix}IP`, value)]),
  ];
  if (held.address !== address) {
    const finding = { what: 'address', registered: held.address, portolan: address };
    if (held.address === '') {
      const because = `it is registered without an address, so clients take that of the node; ${ours}`;
      findings.push({ ...finding, because, set: [] });
    } else if (inside.includes(held.address)) {
      const because = `registrator gives the container's address with the port of the host, where nobody answers; ${ours}`;
      findings.push({ ...finding, because, set: [byLabel(`${prefix}IP`, held.address)] });
    } else {
      const because = isLoopback(held.address)
        ? `registrator looked up the name of this host and found an address that only this host can reach; ${ours}`
        : `registrator has it from -ip, or from the name of this host; ${ours}`;
      findings.push({ ...finding, because, set: ways(held.address) });
    }
  }
  if (held.port !== port) {
    const isFurther = surveyed.mapping.services.some(
      (each) => portIn(each) === portIn(service) && each.definition.port === held.port,
    );
    const because = isFurther
      ? publishedTwice
      : 'registrator keeps the port of an earlier run until it is started anew';
    findings.push({ what: 'port', registered: String(held.port), portolan: String(port), because, set: [] });
  }
  const six = taggedAddresses?.['lan_ipv6']?.Address ?? '';
  // A difference in a primary IPv6 address was already reported above.
  if ((held.besides ?? '') !== six && six !== address) {
    const because =
      six === ''
        ? 'Portolan knows no IPv6 address of this host'
        : 'this host has an IPv6 address, too, and Portolan gives out both';
    findings.push({ what: 'IPv6 address', registered: held.besides ?? '', portolan: six, because, set: ways(address) });
  }
  return findings;
}

function tagsOf({ service, held }: Pair, pairs: readonly Pair[], settings: Settings): Finding[] {
  const { enableTagOverride } = service.definition;
  const tags = service.definition.tags ?? [];
  // With tag override enabled, other API clients may change the tags.
  if (enableTagOverride === true) return [];
  const decision = decisionOf(service, 'tags');
  const list = (all: readonly string[]): string => all.map((tag) => tag.replaceAll(',', String.raw`\,`)).join(',');
  const asRegistered = labelsWith(decision, list(held.tags));
  const added = held.tags.filter((tag) => !tags.includes(tag));
  const gone = tags.filter((tag) => !held.tags.includes(tag));
  return [
    ...added.map((tag) => {
      const isCommon = pairs.length > 1 && pairs.every((each) => each.held.tags.includes(tag));
      const all = byFlag('tags', [settings.tags, list([tag])].filter((each) => each !== '').join(','));
      const because = isCommon ? 'every service has it, as registrator does with -tags' : 'no label sets it';
      return { what: 'tag', registered: tag, portolan: '', because, set: isCommon ? [all] : asRegistered };
    }),
    ...gone.map((tag) => {
      const isByFlag = decision.because === '-tags';
      const set = isByFlag ? [byFlag('tags', '')] : asRegistered;
      return { what: 'tag', registered: '', portolan: tag, because: decision.because, set };
    }),
  ];
}

/** Returns whether a metadata key describes the service. The other keys control registrators. */
function isTold(key: string): boolean {
  const marks: readonly string[] = Object.values(metaKeys);
  return !marks.includes(key) && !controlKeys.includes(key) && !/^(?:check|template)_/.test(key);
}

function metaOf({ surveyed, service, held }: Pair, settings: Settings): Finding[] {
  const meta = service.definition.meta ?? {};
  const keys = [...new Set([...Object.keys(held.meta), ...Object.keys(meta)])].filter(isTold);
  return keys.flatMap((key) => {
    const [registered = '', portolan = ''] = [held.meta[key], meta[key]];
    if (registered === portolan) return [];
    const label = `${prefixOf(surveyed, service)}${key.toUpperCase()}`;
    const finding = { what: `metadata ${key}`, registered, portolan };
    if (portolan === '' && looksSecret(key, registered)) {
      const because = 'it looks like a secret, and Portolan does not publish such environment variables';
      return [{ ...finding, registered: hidden, because, set: [byLabel('SERVICE_PUBLISH_ENV', label)] }];
    }
    if (registered !== '') {
      const because = portolan === '' ? 'no label sets it' : 'the container says otherwise';
      return [{ ...finding, because, set: [byLabel(label, registered)] }];
    }
    if (settings.metaTemplates.some(([name]) => name === key)) {
      return [{ ...finding, because: '-meta', set: [byFlag('meta', '')] }];
    }
    if (settings.autoMeta) return [{ ...finding, because: '-auto-meta', set: [byFlag('autoMeta', 'false')] }];
    return [{ ...finding, because: `${label} is set; older versions of registrator register no metadata`, set: [] }];
  });
}

function checksOf({ surveyed, service, held }: Pair, { scriptChecks }: Settings): Finding[] {
  const left = new Map(held.checks);
  const findings: Finding[] = [];
  const prefix = prefixOf(surveyed, service);
  const own = `service:${service.id}`;
  const asThere = (id = ''): string => (id.startsWith(own) ? `service:${held.id}${id.slice(own.length)}` : id);
  for (const check of service.definition.checks ?? []) {
    const id = asThere(check.id);
    const type = checkTypeOf(check);
    const there = left.get(id);
    left.delete(id);
    // Consul agents before 1.7 do not report the check type.
    if (there !== undefined && (there.type === '' || there.type === type)) continue;
    const isHealth = check.id === fedCheckId.health(service.id);
    const { because, set } = decisionOf(service, `check ${check.id}`);
    findings.push({
      what: 'check',
      registered: there?.type ?? '',
      portolan: nameOfCheck(check, type),
      because: isHealth ? 'the HEALTHCHECK of the container decides, too, whether clients find it' : because,
      set: isHealth ? [byLabel(`${prefix}CHECK_HEALTH`, 'false')] : set,
    });
  }
  // These checks record runtime events, such as a pause or a rejected registration, and are not differences.
  for (const seen of [fedCheckId.state(held.id), fedCheckId.note(held.id, '')]) left.delete(seen);
  for (const { type } of left.values()) {
    const finding = { what: 'check', registered: type === '' ? 'yes' : type, portolan: '' };
    if (type === 'script' && !scriptChecks) {
      findings.push({ ...finding, because: 'script checks are off', set: [byFlag('scriptChecks', 'true')] });
      continue;
    }
    const isOfLabel = ['http', 'tcp', 'grpc', 'ttl', 'script'].includes(type);
    const set = isOfLabel ? [byLabel(`SERVICE_${portIn(service)}_CHECK_${type.toUpperCase()}`)] : [];
    findings.push({ ...finding, because: 'no label asks for it', set });
  }
  return findings;
}

const nameOfCheck = ({ name }: CheckDefinition, type: string): string =>
  name === undefined ? type : `${type}, ${name}`;
