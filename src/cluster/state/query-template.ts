/**
 * Compiles prepared query templates. A template matches every name that starts with its own name. The strings in its
 * Service block can interpolate the requested name and the groups of a regular expression. A template is validated by
 * rendering it once when it is stored.
 */
import {
  compileGoSubmatch,
  compileHil,
  type GoRegexpBudget,
  GoRegexpBudgetError,
  GoRegexpError,
  HilError,
  type HilScope,
  isPortablePattern,
} from '../../base/codec/index.ts';
import { CallError, namePrefixMatch, type PreparedQuery, type ServiceQuery } from '../../base/model/index.ts';

/** Renders the query for a name. `segment` is the network segment of the requesting agent. */
export type RenderQuery = (name: string, segment: string) => PreparedQuery;

/**
 * The maximum number of steps for rendering a template once. A step is one step of the regular expression or one
 * interpolated character. The limit is needed because rendering blocks the event loop and a requested name can be a
 * megabyte long.
 */
const renderStepsMax = 1_000_000;
/** The maximum total length of a template's strings that contain `${`, in characters. It bounds the compile time. */
const sourceLengthMax = 64 * 1024;

type Submatch = (name: string) => readonly string[] | null;
type Render = (scope: HilScope) => string;
type RenderService = (scope: HilScope) => ServiceQuery;

export function isTemplate(query: PreparedQuery): boolean {
  return query.Template.Type !== '';
}

/** @throws CallError that names the invalid part. */
export function compileQueryTemplate(query: PreparedQuery): RenderQuery {
  const { Type, Regexp, RemoveEmptyTags } = query.Template;
  if (Type !== namePrefixMatch) throw new CallError(`Bad Template.Type '${Type}'`);
  const renderService = compileService(query.Service);
  const budget: GoRegexpBudget = { steps: renderStepsMax };
  if (!isPortablePattern(Regexp)) throw new CallError(badRegexp(Regexp));
  const submatch = compileRegexp(Regexp, budget);
  const charged = (text: string): string => {
    budget.steps -= text.length;
    if (budget.steps < 0) throw tooExpensive();
    return text;
  };
  const render: RenderQuery = (name, segment) => {
    budget.steps = renderStepsMax;
    const groups = submatch instanceof CallError ? null : submatch(name);
    const suffix = name.startsWith(query.Name) ? name.slice(query.Name.length) : name;
    const service = renderService({
      variables: {
        get 'name.full'() {
          return charged(name);
        },
        get 'name.prefix'() {
          return charged(query.Name);
        },
        get 'name.suffix'() {
          return charged(suffix);
        },
        get 'agent.segment'() {
          return charged(segment);
        },
      },
      functions: { match: (group) => charged(groups?.[group] ?? '') },
    });
    const Tags = RemoveEmptyTags ? (service.Tags ?? []).filter((tag) => tag !== '') : service.Tags;
    return Object.freeze({ ...query, Service: Object.freeze({ ...service, Tags }) });
  };
  try {
    render(query.Name, '');
  } catch (error) {
    // An exhausted budget does not make the template invalid, because every version must apply the log alike.
    if (budget.steps >= 0) throw error;
  }
  if (!(submatch instanceof CallError)) return render;
  // For the same reason, a pattern that is too large to compile fails only when the query is executed.
  return () => {
    throw submatch;
  };
}

/** Returns an error message if the regular expression of a new template could be stored but not executed, or null. */
export function templateRegexpProblem(query: PreparedQuery): string | null {
  const { Regexp } = query.Template;
  const compiled = isTemplate(query) && isPortablePattern(Regexp) && compileRegexp(Regexp, { steps: 0 });
  return compiled instanceof CallError ? compiled.message : null;
}

function badRegexp(pattern: string): string {
  const compiled = compileRegexp(pattern, { steps: 0 });
  if (compiled instanceof CallError) return compiled.message;
  return `Bad Regexp: too large, or with syntax that templates do not support: \`${pattern}\``;
}

/**
 * Returns an error message if a new template would take too long to compile, or null. The state store does not check
 * this, because the log may contain longer templates from other versions.
 */
export function templateSizeProblem(query: PreparedQuery): string | null {
  if (!isTemplate(query) || sourceLength(query.Service) <= sourceLengthMax) return null;
  return `the strings with interpolations have more than ${sourceLengthMax} characters in total`;
}

/** Returns the total length of the strings that contain `${`, at any depth. */
function sourceLength(value: unknown): number {
  if (typeof value === 'string') return value.includes('${') ? value.length : 0;
  if (typeof value !== 'object' || value === null) return 0;
  return Object.values(value).reduce((sum: number, element) => sum + sourceLength(element), 0);
}

function tooExpensive(): CallError {
  return new CallError(`rendering the template for this name takes more than ${renderStepsMax} steps`);
}

function compileRegexp(pattern: string, budget: GoRegexpBudget): Submatch | CallError {
  if (pattern === '') return () => null;
  try {
    const submatch = compileGoSubmatch(pattern, budget);
    return (name) => {
      try {
        return submatch(name);
      } catch (error) {
        throw error instanceof GoRegexpBudgetError ? tooExpensive() : error;
      }
    };
  } catch (error) {
    if (!(error instanceof GoRegexpError)) throw error;
    return new CallError(`Bad Regexp: ${error.message}`, { cause: error });
  }
}

/** Compiles each string in a query's Service block as an interpolation template. Metadata keys are not interpolated. */
function compileService(service: ServiceQuery): RenderService {
  const renderName = compileText(service.Service, '.Service');
  const renderDatacenters = compileList(service.Failover.Datacenters, '.Failover.Datacenters');
  const renderIgnored = compileList(service.IgnoreCheckIDs, '.IgnoreCheckIDs');
  const renderNear = compileText(service.Near, '.Near');
  const renderTags = compileList(service.Tags, '.Tags');
  const renderNodeMeta = compileMap(service.NodeMeta, '.NodeMeta');
  const renderServiceMeta = compileMap(service.ServiceMeta, '.ServiceMeta');
  return (scope) => ({
    Service: renderName(scope),
    Failover: { NearestN: service.Failover.NearestN, Datacenters: renderDatacenters(scope) },
    OnlyPassing: service.OnlyPassing,
    IgnoreCheckIDs: renderIgnored(scope),
    Near: renderNear(scope),
    Tags: renderTags(scope),
    NodeMeta: renderNodeMeta(scope),
    ServiceMeta: renderServiceMeta(scope),
    Connect: service.Connect,
  });
}

function compileText(text: string, path: string): Render {
  const render = withErrorContext(() => compileHil(text), `Bad format '${text}' in Service${path}`);
  return (scope) => withErrorContext(() => render(scope), `Bad evaluation for '${text}' in Service${path}`);
}

function withErrorContext<T>(work: () => T, what: string): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof HilError)) throw error;
    throw new CallError(`${what}: ${error.message}`, { cause: error });
  }
}

function compileList(list: readonly string[] | null, path: string): (scope: HilScope) => readonly string[] | null {
  if (list === null) return () => null;
  const renders = list.map((text, i) => compileText(text, `${path}[${i}]`));
  return (scope) => renders.map((render) => render(scope));
}

type Meta = Readonly<Record<string, string>> | null;

function compileMap(map: Meta, path: string): (scope: HilScope) => Meta {
  if (map === null) return () => null;
  const renders = Object.entries(map).map(([key, text]) => [key, compileText(text, `${path}[${key}]`)] as const);
  return (scope) => Object.fromEntries(renders.map(([key, render]) => [key, render(scope)]));
}
