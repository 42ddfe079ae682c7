/**
 * Lists the services of one port and binding, and drafts each with the reasons for its name, ID, address and port. There
 * is a main service, one for each additional name, and aliases, whose health mirrors that of the main service.
 */
import { optionalAliasSuffix } from '../../../base/model/index.ts';
import { namesPerPortMax } from '../container/per-container-limits.ts';
import { detected, type ValueOrigin } from '../container/value-origin.ts';
import type { EffectiveVariables } from '../labels/parse.ts';
import type { ServiceLocation } from './addresses/service-location.ts';
import type { ContainerInputs } from './container-inputs.ts';
import { type Decision, labelSetting } from './decisions.ts';
import type { ServiceDraft } from './definition/definition-inputs.ts';
import type { ChosenName } from './naming.ts';
import type { ServicePort } from './service-candidate.ts';
import { unique } from './tag-parsing.ts';

export interface ChosenId {
  readonly id: string;
  readonly because: string;
}

/** What all services of one port and binding share. */
export interface Endpoint extends ServicePort {
  readonly applied: EffectiveVariables;
  readonly located: ServiceLocation;
  readonly chosenName: ChosenName;
  /** The ID of the main service. The IDs of the others start with it. */
  readonly mainId: ChosenId;
  /** Identifies the endpoint within its container in the ownership metadata, such as `80/tcp@9002`. */
  readonly portKey: string;
  /** Whether the container has so many ports that names get the port as a suffix. */
  readonly hasSuffix: boolean;
}

/** One name under which an endpoint is registered. */
export interface NamedService {
  readonly endpoint: Endpoint;
  /** The last two kinds are the aliases that the main container of an ECS task gets without a label. */
  readonly kind: 'main' | 'additional' | 'alias' | 'family-alias' | 'optional-alias';
  readonly name: string;
  /** The port suffix that the name ends with, or "". */
  readonly suffix: string;
  readonly because: string;
  readonly origin: ValueOrigin;
}

/** Returns the services of an endpoint. The main service is first. */
export function servicesOfEndpoint({ notes }: ContainerInputs, endpoint: Endpoint): readonly NamedService[] {
  const { chosenName, applied, candidate, hasSuffix } = endpoint;
  const alias = applied.nonEmpty('alias');
  const aliasSuffix = candidate !== undefined && hasSuffix && alias?.scope.kind === 'all' ? `-${candidate.port}` : '';
  const aliases = (alias?.value.split(',') ?? []).map((each) => each.trim()).filter((each) => each !== '');
  const names = unique([...chosenName.names, ...aliases.map((each) => `${each}${aliasSuffix}`)]);
  if (names.length > namesPerPortMax) {
    notes.addImportant(`a port may have at most ${namesPerPortMax} names and aliases; the others are not registered`);
  }
  const named = names.slice(0, namesPerPortMax).map((name, index): NamedService => {
    if (alias !== undefined && index >= chosenName.names.length) {
      return { endpoint, kind: 'alias', name, suffix: aliasSuffix, because: alias.source, origin: alias.origin };
    }
    const { suffix, because, origin } = chosenName;
    return { endpoint, kind: index === 0 ? 'main' : 'additional', name, suffix, because, origin };
  });
  return [...named, ...familyAliases(endpoint, names)];
}

function familyAliases(endpoint: Endpoint, takenNames: readonly string[]): readonly NamedService[] {
  const { familyAlias, optionalAlias, suffix } = endpoint.chosenName;
  const because = 'family of the ECS task definition, whose main container this is';
  const aliases: NamedService[] = [];
  if (familyAlias !== undefined && !takenNames.includes(familyAlias)) {
    aliases.push({ endpoint, kind: 'family-alias', name: familyAlias, suffix, because, origin: detected });
  }
  if (optionalAlias !== undefined) {
    aliases.push({ endpoint, kind: 'optional-alias', name: optionalAlias, suffix: '', because, origin: detected });
  }
  return aliases;
}

export function draftOf(service: NamedService): ServiceDraft {
  const { endpoint, kind, name, suffix, because, origin } = service;
  const { candidate, binding, applied, located, chosenName, mainId } = endpoint;
  const isAlias = kind !== 'main' && kind !== 'additional';
  const id = kind === 'main' ? mainId.id : `${mainId.id}:${name}`;
  const nameSettings = [labelSetting(isAlias ? 'SERVICE_ALIAS' : labelFor(endpoint, 'NAME'), name)];
  return {
    candidate,
    binding,
    name,
    nameOrigin: origin,
    nameFromImage: kind === 'main' ? chosenName.nameFromImage : undefined,
    baseName: suffix === '' ? undefined : name.slice(0, -suffix.length),
    shortName: isAlias ? undefined : chosenName.shortName,
    id,
    portKey: portKeyOf(service),
    located,
    applied,
    decisions: [
      { what: 'name', value: name, because, set: nameSettings },
      { what: 'id', value: id, because: mainId.because, set: [labelSetting(labelFor(endpoint, 'ID'), id)] },
      ...locationDecisions(endpoint),
    ],
    aliasOf: isAlias ? mainId.id : undefined,
    isFamilyAlias: name === chosenName.familyAlias,
    isOptionalAlias: name === chosenName.optionalAlias,
  };
}

function portKeyOf({ endpoint: { portKey }, kind, name }: NamedService): string {
  if (kind === 'main') return portKey;
  return `${portKey}#${name}${kind === 'optional-alias' ? optionalAliasSuffix : ''}`;
}

function locationDecisions({ candidate, located }: Endpoint): readonly Decision[] {
  const portSettings = candidate === undefined ? [labelSetting('SERVICE_PORT')] : [];
  return [
    { what: 'address', value: located.address, because: located.because, set: [located.setting] },
    { what: 'port', value: String(located.port), because: located.portBecause, set: portSettings },
  ];
}

/**
 * Returns the label that an explanation suggests. If the container has several ports, it includes the port
 * (`SERVICE_80_NAME`). A plain `SERVICE_NAME` would apply to every port, and the resulting name would get a port suffix.
 */
function labelFor({ candidate, hasSuffix }: Endpoint, key: 'NAME' | 'ID'): string {
  return hasSuffix && candidate !== undefined ? `SERVICE_${candidate.port}_${key}` : `SERVICE_${key}`;
}
