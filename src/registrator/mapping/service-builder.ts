/**
 * Builds the services of one container. Each endpoint gets a name, an ID, tags, metadata and checks, and each decision
 * is recorded with its reason.
 */
import {
  consulServiceId,
  consulServiceName,
  type ServiceDefinition,
  serviceNameDnsProblem,
  serviceTagDnsProblem,
} from '../../model/index.ts';
import { type ContainerFacts, containerName, labelsOf, shortId } from '../engine/container-facts.ts';
import { ContainerTemplates } from '../labels/container-templates.ts';
import type { Template } from '../labels/go-template.ts';
import { lintVariables } from '../labels/lint.ts';
import { type EffectiveVariables, isMetadataKey } from '../labels/parse.ts';
import {
  checksMax,
  containerSizeMax,
  namesPerPortMax,
  serviceIdLengthMax,
  serviceSizeMax,
  servicesMax,
  tagsPerServiceMax,
} from '../limits.ts';
import { ownershipMeta, withDigest } from '../reconcile/ownership.ts';
import type { Settings } from '../settings.ts';
import { internalOf, locate, type ServiceLocation } from './addresses/address.ts';
import type { HostBinding } from './ports/bindings.ts';
import { checkTargetOf, type Endpoint } from './checks/check-target.ts';
import { buildChecks, type BuiltChecks, type ManagedCheck } from './checks/checks.ts';
import { flagSetting, labelSetting, type Decision, type Setting, type Skipped } from './decisions.ts';
import type { LabelTags } from './label-tags.ts';
import { buildMeta } from './meta.ts';
import { defaultId, namesFor, orchestratorName } from './naming.ts';
import { chooseNetwork } from './addresses/networks.ts';
import type { Notes } from './notes.ts';
import { withoutUrlPasswords } from './secrets.ts';
import type { Candidate } from './ports/service-candidate.ts';
import { splitTags, unique } from './tags.ts';

export interface DesiredService {
  readonly id: string;
  /** The complete definition, including the ownership metadata. */
  readonly definition: ServiceDefinition & { readonly id: string };
  readonly managed: readonly ManagedCheck[];
  /** The container port, such as `80/tcp`, or "0" for a service without a port. */
  readonly port: string;
  readonly decisions: readonly Decision[];
  /** Whether the ID is `<host name>:<container name>:<port>`, which no other container has. */
  readonly hasDefaultId: boolean;
  /** Whether the name is derived from the image or the orchestrator because no label sets it. */
  readonly hasDefaultName: boolean;
  /** Whether the port comes from the engine and not only from a label. */
  readonly hasOwnPort: boolean;
  /** Whether the address is the detected one and not only from a label. */
  readonly hasOwnAddress: boolean;
}

/** The port and binding that a service represents. Both are undefined for a service without a port. */
interface Origin {
  readonly candidate: Candidate | undefined;
  readonly binding: HostBinding | undefined;
}

/** The choices that are made for one service before its tags, metadata and checks are built. */
interface ServiceDraft extends Origin {
  readonly name: string;
  readonly id: string;
  /** Identifies the service within its container in the ownership metadata, such as `80/tcp@9002`. */
  readonly portKey: string;
  readonly located: ServiceLocation;
  readonly applied: EffectiveVariables;
  /** The decisions about the name, ID, address and port. The name decision is first. */
  readonly decisions: readonly Decision[];
  /** The ID of the main service, if this service is an alias. */
  readonly aliasOf: string | undefined;
}

const traefikHint = '; to copy its Traefik labels, set registrator.tags_from_labels = ["traefik."]';

export class ServiceBuilder {
  readonly services: DesiredService[] = [];
  readonly skipped: Skipped[] = [];
  readonly #notes: Notes;
  readonly #templates: ContainerTemplates;
  readonly #labelTags: LabelTags;
  readonly #facts: ContainerFacts;
  readonly #settings: Settings;
  readonly #ids = new Set<string>();
  /** The ports that already have a service. Additional bindings of these ports get an ID suffix. */
  readonly #portsDone = new Set<string>();
  readonly #builtIds = new Set<string>();
  #checks = 0;
  #size = 0;
  #isFull = false;

  constructor(facts: ContainerFacts, settings: Settings, notes: Notes, labelTags: LabelTags) {
    this.#labelTags = labelTags;
    this.#facts = facts;
    this.#settings = settings;
    this.#notes = notes;
    this.#templates = new ContainerTemplates(facts, settings, notes);
  }

  /** Whether the container has reached a limit, so that no further service is added. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Adds the services of one port and binding. */
  *addPortSliced(
    candidate: Candidate,
    binding: HostBinding | undefined,
    applied: EffectiveVariables,
    hasSuffix: boolean,
  ): Generator<void, void> {
    const located = locate(this.#facts, candidate, binding, applied, this.#settings);
    if ('reason' in located) {
      this.skipped.push({ port: candidate.text, ...located });
      return;
    }
    const bindingSuffix = this.#portsDone.has(candidate.text) && binding !== undefined ? bindingText(binding) : '';
    this.#portsDone.add(candidate.text);
    const names = namesFor(this.#facts, candidate, applied, this.#settings, hasSuffix);
    const id = this.#chooseId(candidate, applied, bindingSuffix);
    yield* this.#addNamesSliced(
      names,
      id,
      located,
      applied,
      hasSuffix,
      { candidate, binding },
      bindingSuffix === '' ? candidate.text : `${candidate.text}@${bindingSuffix}`,
    );
  }

  /** Adds a service without a port. */
  *addPortlessSliced(applied: EffectiveVariables): Generator<void, void> {
    const located = locate(this.#facts, undefined, undefined, applied, this.#settings);
    if ('reason' in located) {
      this.skipped.push({ port: '', ...located });
      return;
    }
    const because = (applied.nonEmpty('port') ?? applied.nonEmpty('register'))!.source;
    const decisions = located.decisions.map((each) =>
      each.what === 'port' ? { ...each, because, set: [labelSetting('SERVICE_PORT')] } : each,
    );
    const names = namesFor(this.#facts, undefined, applied, this.#settings, false);
    const own = applied.nonEmpty('id');
    const id = own
      ? { id: own.value, because: own.source }
      : { id: defaultId(this.#facts, 0, 'tcp', this.#settings.idPrefix), because: 'host name, container name, port' };
    const origin = { candidate: undefined, binding: undefined };
    yield* this.#addNamesSliced(names, id, { ...located, decisions }, applied, false, origin, '0');
  }

  #chooseId(candidate: Candidate, applied: EffectiveVariables, bindingSuffix: string): { id: string; because: string } {
    const plain = defaultId(this.#facts, candidate.port, candidate.protocol, this.#settings.idPrefix);
    const suffix = bindingSuffix === '' ? '' : `:${bindingSuffix}`;
    const own = applied.nonEmpty('id');
    if (own !== undefined) {
      const id = `${own.value}${suffix}`;
      if (!this.#ids.has(id)) {
        this.#ids.add(id);
        return { id, because: own.source };
      }
      this.#notes.add(
        `${own.source}=${own.value} applies to several services of the container; ${candidate.text} gets the ID ${plain}${suffix}; set SERVICE_${candidate.port}_ID`,
      );
    }
    const id = `${plain}${suffix}`;
    this.#ids.add(id);
    return {
      id,
      because: suffix === '' ? 'host name, container name, port' : `an additional binding of ${candidate.text}`,
    };
  }

  /** Adds the main service, a service for each additional name, and aliases that follow the main service's health. */
  *#addNamesSliced(
    chosen: { readonly names: readonly string[]; readonly because: string },
    id: { readonly id: string; readonly because: string },
    located: ServiceLocation,
    applied: EffectiveVariables,
    hasSuffix: boolean,
    origin: Origin,
    portKey: string,
  ): Generator<void, void> {
    const { candidate } = origin;
    this.#notes.addAll(located.notes);
    // Builds the label that the explanation suggests. With several ports it is scoped to this port (`SERVICE_80_NAME`),
    // because an unscoped label would apply to all of them and an unscoped name would get a port suffix.
    const own = (key: string, value: string): Setting =>
      labelSetting(hasSuffix && candidate !== undefined ? `SERVICE_${candidate.port}_${key}` : `SERVICE_${key}`, value);
    const push = (
      name: string,
      serviceId: string,
      key: string,
      alias: { of: string; because: string } | undefined,
    ): void => {
      const decisions: Decision[] = [
        {
          what: 'name',
          value: name,
          because: alias?.because ?? chosen.because,
          set: alias === undefined ? this.#nameSettings(own, name, applied) : [labelSetting('SERVICE_ALIAS', name)],
        },
        { what: 'id', value: serviceId, because: id.because, set: [own('ID', serviceId)] },
        ...located.decisions,
      ];
      this.#push({ ...origin, name, id: serviceId, portKey: key, located, applied, decisions, aliasOf: alias?.of });
    };
    const alias = applied.nonEmpty('alias');
    const suffix = candidate !== undefined && hasSuffix && alias?.scope.kind === 'all' ? `-${candidate.port}` : '';
    const aliases = (alias?.value.split(',') ?? []).map((each) => each.trim()).filter((each) => each !== '');
    const names = unique([...chosen.names, ...aliases.map((each) => `${each}${suffix}`)]);
    if (names.length > namesPerPortMax) {
      this.#notes.addImportant(
        `a port may have at most ${namesPerPortMax} names and aliases; the others are not registered`,
      );
    }
    for (const [index, name] of names.slice(0, namesPerPortMax).entries()) {
      if (this.#isFull) return;
      if (index === 0) push(name, id.id, portKey, undefined);
      else if (index < chosen.names.length) push(name, `${id.id}:${name}`, `${portKey}#${name}`, undefined);
      else push(name, `${id.id}:${name}`, `${portKey}#${name}`, { of: id.id, because: alias!.source });
      yield;
    }
  }

  #nameSettings(
    own: (key: string, value: string) => Setting,
    name: string,
    applied: EffectiveVariables,
  ): readonly Setting[] {
    const orchestrated = applied.nonEmpty('name') === undefined ? orchestratorName(this.#facts) : undefined;
    if (orchestrated === undefined || orchestrated.name === name) return [own('NAME', name)];
    const { source } = orchestrated;
    return [
      own('NAME', orchestrated.name),
      flagSetting('nameFrom', source, `uses the ${source} name for all containers`),
    ];
  }

  /** Builds one service and adds it, unless it is invalid or exceeds a limit. */
  #push(draft: ServiceDraft): void {
    const { name, id, applied, candidate, decisions } = draft;
    // The size is added before the service is validated, so that the size limit also bounds the work spent on rejected
    // services.
    this.#size += applied.size + name.length;
    if (!this.#isWithinLimits()) return;
    const refusal = this.#refusalOf(name, id);
    if (refusal !== undefined) {
      this.#refuse(candidate, refusal);
      return;
    }
    const dnsProblem = serviceNameDnsProblem(name);
    if (dnsProblem !== undefined) {
      this.#notes.add(
        `${decisions[0]!.because}: the service name ${JSON.stringify(name)} cannot be queried through DNS: ${dnsProblem}; set SERVICE_NAME to letters, digits and dashes`,
      );
    }

    const service = this.#buildService(draft);
    const tags = service.definition.tags ?? [];
    const checks = service.definition.checks ?? [];
    // The size includes the name and the tags once per check, because each check record in the catalog repeats them.
    const size = JSON.stringify(service).length + checks.length * (name.length + tags.join().length);
    this.#size += size;
    if (size > serviceSizeMax) {
      const reason = `a service with its checks may have at most ${serviceSizeMax} characters`;
      this.#refuse(candidate, { reason, hint: 'shorten its labels' });
      return;
    }
    this.#checks += checks.length;
    if (!this.#isWithinLimits()) return;
    this.#builtIds.add(id);
    this.services.push(service);
  }

  #buildService(draft: ServiceDraft): DesiredService {
    const { name, id, portKey, located, applied, candidate, binding } = draft;
    const network = chooseNetwork(this.#facts, applied, this.#settings);
    const { tags, decision: tagsDecision } = this.#buildTags(draft, network?.name ?? '');
    const meta = this.#buildMeta(draft, network?.name ?? '');
    const { checks, managed, decisions: checkDecisions } = this.#buildChecks(draft, network?.address);
    const definition = withDigest(
      {
        id,
        name,
        address: located.address,
        port: located.port,
        tags,
        meta,
        ...(located.tagged === undefined ? {} : { taggedAddresses: located.tagged }),
        ...this.#extras(applied),
        checks,
      },
      new Set(managed.map((each) => each.checkId)),
    );
    return {
      id,
      hasDefaultId: id === defaultId(this.#facts, candidate?.port ?? 0, protocolOf(draft), this.#settings.idPrefix),
      hasDefaultName: draft.aliasOf === undefined && applied.nonEmpty('name') === undefined,
      hasOwnPort: candidate !== undefined && (binding !== undefined || candidate.declaredBy === undefined),
      hasOwnAddress: located.isAddressFromLabel !== true,
      definition,
      managed,
      port: portKey,
      decisions: [...draft.decisions, tagsDecision, ...checkDecisions],
    };
  }

  /** Combines the tags from `SERVICE_TAGS`, `-tags`, the protocol and copied labels, in that order. */
  #buildTags(draft: ServiceDraft, network: string): { tags: string[]; decision: Decision } {
    const { applied } = draft;
    const settings = this.#settings;
    const protocol = protocolOf(draft);
    const tagVariable = applied.get('tags');
    const tagTemplate = applied.nonEmpty('template_tags');
    const fromLabels = unique([
      ...splitTags(tagVariable?.value ?? ''),
      ...(tagTemplate ? splitTags(this.#templates.render(tagTemplate.source, tagTemplate.value, network)) : []),
    ]);
    const fromSettings = unique([
      ...splitTags(this.#templates.render('-tags', settings.tagsTemplate, network)),
      ...(protocol === 'tcp' ? [] : [protocol]),
    ]);
    if (Math.max(fromLabels.length, fromSettings.length) > tagsPerServiceMax) {
      this.#notes.addImportant(`a service may have at most ${tagsPerServiceMax} tags; the others are dropped`);
    }
    const usesHostPorts = draft.binding !== undefined && !internalOf(applied, settings).value;
    const copied = this.#labelTags.take(draft.candidate, usesHostPorts);
    const tags = unique([
      ...fromLabels.slice(0, tagsPerServiceMax),
      ...fromSettings.slice(0, tagsPerServiceMax),
      ...copied,
    ]);
    for (const tag of tags) {
      const problem = serviceTagDnsProblem(tag);
      if (problem !== undefined) {
        this.#notes.add(
          `the tag ${JSON.stringify(tag)} cannot be queried through DNS: ${problem}; it is still available through the HTTP API`,
        );
      }
    }
    const tagSources = [
      tagVariable?.source,
      tagTemplate?.source,
      settings.tags === '' ? undefined : '-tags',
      copied.length === 0 ? undefined : 'labels that match registrator.tags_from_labels',
    ];
    const tagsBecause = tagSources.filter((each) => each !== undefined).join(', ');
    const hasUnusedTraefikLabels =
      settings.tagsFromLabels.length === 0 && labelsOf(this.#facts.inspect)['traefik.enable'] !== undefined;
    const decision: Decision = {
      what: 'tags',
      value: withoutUrlPasswords(tags.map((tag) => tag.replaceAll(',', String.raw`\,`)).join(',')),
      because:
        tagsBecause ||
        (tags.length > 0 ? `${protocol} port` : `no label sets tags${hasUnusedTraefikLabels ? traefikHint : ''}`),
      set: [
        labelSetting(tagVariable?.name ?? 'SERVICE_TAGS', tagVariable && withoutUrlPasswords(tagVariable.value)),
        ...(settings.tags === '' ? [] : [flagSetting('tags', settings.tags)]),
        ...(hasUnusedTraefikLabels
          ? [flagSetting('tagsFromLabels', 'traefik.', 'copies the Traefik labels to tags')]
          : []),
      ],
    };
    return { tags, decision };
  }

  /** Combines automatic metadata, the operator's templates and labels. A later source overrides an earlier one. */
  #buildMeta({ applied, portKey }: ServiceDraft, network: string): Record<string, string> {
    const settings = this.#settings;
    const render = (source: string, template: string | Template): string =>
      this.#templates.render(source, template, network);
    const { meta, notes } = buildMeta(
      [
        ...(settings.autoMeta ? this.#autoMeta() : []),
        ...settings.metaTemplates.map(([key, template]) => ({
          key,
          value: render(`meta template "${key}"`, template),
          source: `meta template "${key}"`,
        })),
        ...[...applied.all()].flatMap(({ key, value, source }) => {
          if (key.startsWith('template_meta_')) {
            return [{ key: key.slice('template_meta_'.length), value: render(source, value), source }];
          }
          return isMetadataKey(key) ? [{ key, value, source }] : [];
        }),
      ],
      ownershipMeta({ engine: settings.engine.id, container: this.#facts.inspect.Id, port: portKey }),
    );
    this.#notes.addAll(notes);
    return meta;
  }

  /** Builds the service's checks. An alias has only one check, which follows the main service. */
  #buildChecks(draft: ServiceDraft, containerAddress: string | undefined): Omit<BuiltChecks, 'notes'> {
    const { id, located, applied, candidate, binding, aliasOf } = draft;
    if (aliasOf !== undefined) {
      const checkId = `service:${id}`;
      const because = applied.nonEmpty('alias')!.source;
      return {
        checks: [{ id: checkId, name: `Alias of ${aliasOf}`, aliasService: aliasOf }],
        managed: [],
        decisions: [{ what: `check ${checkId}`, value: `alias of ${aliasOf}`, because, set: [] }],
      };
    }
    const endpoint: Endpoint = { facts: this.#facts, candidate, binding, location: located, containerAddress };
    const built = buildChecks(
      {
        serviceId: id,
        inspect: this.#facts.inspect,
        address: located.address,
        port: located.port,
        protocol: protocolOf(draft),
        containerPort: candidate?.port ?? located.port,
        target: (protocol) => checkTargetOf(endpoint, protocol, this.#settings),
        note: this.#facts.note,
        lintMessages: lintVariables(applied),
      },
      applied,
      this.#settings,
    );
    this.#notes.addAll(built.notes);
    return built;
  }

  #isWithinLimits(): boolean {
    let limit: string;
    if (this.services.length >= servicesMax) limit = `${servicesMax} services`;
    else if (this.#checks > checksMax) limit = `${checksMax} checks`;
    else if (this.#size > containerSizeMax) limit = `${containerSizeMax} characters of service definitions`;
    else return true;
    this.#isFull = true;
    this.#notes.addImportant(
      `a container may have at most ${limit}; only the first ${this.services.length} services are registered; exclude port ranges with SERVICE_<from>-<to>_IGNORE`,
    );
    return false;
  }

  #refusalOf(name: string, id: string): Pick<Skipped, 'reason' | 'hint'> | undefined {
    // The reserved name and ID are compared in lower case, because DNS and the catalog ignore case.
    if (name.toLowerCase() === consulServiceName) {
      return {
        reason: `the name "${consulServiceName}" is reserved for the servers`,
        hint: 'set another SERVICE_NAME',
      };
    }
    if (id.toLowerCase() === consulServiceId) {
      return { reason: `the ID "${consulServiceId}" is reserved for the servers`, hint: 'set another SERVICE_ID' };
    }
    if (id.length > serviceIdLengthMax) {
      const reason = `a service ID may have at most ${serviceIdLengthMax} characters`;
      return { reason, hint: 'set a shorter SERVICE_ID or SERVICE_NAME' };
    }
    if (!this.#builtIds.has(id)) return undefined;
    return { reason: `two services of the container have the ID ${id}`, hint: 'set another SERVICE_ID' };
  }

  #refuse(candidate: Candidate | undefined, { reason, hint }: Pick<Skipped, 'reason' | 'hint'>): void {
    this.skipped.push({ port: candidate?.text ?? '', reason, hint, set: [], meant: false });
    this.#notes.add(`${reason}; ${hint}`);
  }

  /** Reads the weights, tag override and token. */
  #extras(applied: EffectiveVariables): Partial<ServiceDefinition> {
    const weight = (key: string, min: number): number | undefined => {
      const variable = applied.nonEmpty(key);
      if (variable === undefined) return undefined;
      const value = /^\d{1,5}$/.test(variable.value) ? Number(variable.value) : -1;
      if (value >= min && value <= 65_535) return value;
      this.#notes.add(`${variable.source}: "${variable.value}" is not a weight from ${min} to 65535; ignored`);
      return undefined;
    };
    const passing = weight('weights_passing', 1);
    const warning = weight('weights_warning', 0);
    const tokenName = applied.nonEmpty('token');
    const { tokens } = this.#settings;
    const token = tokenName && Object.hasOwn(tokens, tokenName.value) ? tokens[tokenName.value] : undefined;
    if (tokenName !== undefined && token === undefined) {
      this.#notes.add(
        `${tokenName.source}: no token has this name; add it to registrator.tokens in the agent's configuration (the label must contain the token's name, not the token)`,
      );
    }
    return {
      ...(passing === undefined && warning === undefined
        ? {}
        : { weights: { Passing: passing ?? 1, Warning: warning ?? 1 } }),
      ...(applied.flag('enable_tag_override')?.value === true ? { enableTagOverride: true } : {}),
      ...(token === undefined ? {} : { token }),
    };
  }

  #autoMeta(): { key: string; value: string; source: string }[] {
    const { inspect } = this.#facts;
    const image = inspect.Config?.Image ?? '';
    const values: Readonly<Record<string, string>> = {
      'container-id': shortId(inspect.Id),
      'container-name': containerName(inspect),
      image,
      'image-tag': /:([^/:]+)$/.exec(image.replace(/@.*$/, ''))?.[1] ?? 'latest',
      'engine-host': this.#settings.engine.name,
    };
    return Object.entries(values).map(([key, value]) => ({ key, value, source: 'automatic metadata' }));
  }
}

/** A service without a port counts as TCP. */
function protocolOf({ candidate }: Origin): string {
  return candidate?.protocol ?? 'tcp';
}

/** Formats a binding as `9002` for a wildcard or `10.0.0.2:9002` for a specific address. */
function bindingText(binding: HostBinding): string {
  const { address, port } = (binding.ipv4 ?? binding.ipv6)!;
  return address === '0.0.0.0' || address === '::' ? String(port) : `${address}:${port}`;
}
