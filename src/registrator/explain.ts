/**
 * Why a container is or is not registered: for each one what its ports become and why, what is left out and what to
 * set. What the loop did last is told as it was done, so the explanation cannot disagree with the deed; only what the
 * loop has not looked at goes through the same mapping here.
 */
import { type ContainerInspect, type ContainerSummary, EngineError } from '../interfaces/index.ts';
import { composeLabels, containerName, isRunning, labelsOf, shortId, shortIdLength } from './engine/container-facts.ts';
import type { EngineReader } from './engine/inspector.ts';
import type { Decision, Skipped } from './mapping/decisions.ts';
import { mapContainer, type Mapping } from './mapping/map-container.ts';
import type { Settings } from './settings.ts';

export interface Explanation {
  readonly engine: string;
  readonly containers: readonly ContainerExplanation[];
}

export interface ContainerExplanation {
  readonly id: string;
  readonly name: string;
  readonly image: string;
  /** `running`, `paused`, `exited`, … */
  readonly state: string;
  /** When it was started last, as the engine writes it; "" when it does not run. */
  readonly startedAt: string;
  /** Its service in a compose project, for lines to copy into the project's file; undefined without compose. */
  readonly compose?: { readonly project: string; readonly service: string };
  readonly services: readonly ServiceExplanation[];
  readonly skipped: readonly Skipped[];
  readonly notes: readonly string[];
}

export interface ServiceExplanation {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly tags: readonly string[];
  readonly containerPort: string;
  readonly decisions: readonly Decision[];
}

/** What the loop knows: explanations of containers it has brought up to date. */
export interface Deeds {
  /** By full id. */
  get(id: string): ContainerExplanation | undefined;
  /** With full ids. */
  all(): readonly (readonly [string, ContainerExplanation])[];
  /** By name or a beginning of the id. */
  find(ref: string): ContainerExplanation | undefined;
}

/**
 * Explains one container (id or name), or all of them, running or not.
 * @throws EngineError when the engine cannot be reached or knows no such container.
 */
export async function explain(
  reader: EngineReader,
  settings: Settings,
  deeds: Deeds,
  containerRef: string | undefined,
): Promise<Explanation> {
  const containers: ContainerExplanation[] = [];
  if (containerRef === undefined) {
    const listed = await reader.list({ all: true });
    for (const summary of listed) {
      const explained = deeds.get(summary.Id) ?? explainEnded(summary) ?? (await look(reader, settings, summary.Id));
      // It may have gone since the list was made.
      if (explained !== undefined) containers.push(explained);
    }
    // Removed, but with services that stay for a while.
    const ids = new Set(listed.map(({ Id }) => Id));
    const left = deeds.all().filter(([id, { services }]) => !ids.has(id) && services.length > 0);
    containers.push(...left.map(([, explained]) => explained));
  } else {
    const explained = deeds.find(containerRef) ?? (await look(reader, settings, containerRef));
    if (explained === undefined) throw new EngineError(`No such container: ${containerRef}`, 404);
    containers.push(explained);
  }
  containers.sort((a, b) => (a.name < b.name ? -1 : 1));
  return { engine: reader.endpoint, containers };
}

/** Whether `ref` means this container: its name or a beginning of its id, as the engine takes them. */
export function isMeant(ref: string, id: string, name: string): boolean {
  return ref.replace(/^\//, '') === name || (ref.length >= shortIdLength && id.startsWith(ref));
}

/** Whether people look for it: it has services, or has none and nobody said so. */
export function isSought({ services, skipped }: ContainerExplanation): boolean {
  return services.length > 0 || skipped.some(({ meant }) => !meant);
}

async function look(reader: EngineReader, settings: Settings, id: string): Promise<ContainerExplanation | undefined> {
  const inspect = await reader.inspect(id);
  if (inspect === undefined) return undefined;
  const mapping = isRunning(inspect) ? mapContainer(await reader.factsOf(inspect, undefined), settings) : undefined;
  return explainMapping(inspect, mapping, mapping?.notes ?? []);
}

/** @param mapping undefined when the container has no services because it does not run, or not for long. */
export function explainMapping(
  inspect: ContainerInspect,
  mapping: Mapping | undefined,
  notes: readonly string[],
): ContainerExplanation {
  const { State: state } = inspect;
  const name = containerName(inspect);
  return {
    id: shortId(inspect.Id),
    name,
    image: inspect.Config?.Image ?? '',
    state: state?.Status ?? 'unknown',
    startedAt: state?.Running === true ? (state.StartedAt ?? '') : '',
    ...composeOf(labelsOf(inspect)),
    services: (mapping?.services ?? []).map(({ id, definition, port, decisions }) => ({
      id,
      name: definition.name,
      address: definition.address ?? '',
      port: definition.port ?? 0,
      tags: definition.tags ?? [],
      containerPort: port,
      decisions,
    })),
    skipped: mapping?.skipped ?? [notRunning(name, state?.Status ?? 'unknown', state?.ExitCode)],
    notes,
  };
}

/** Containers that have ended need no look of their own: an engine may hold thousands. */
function explainEnded(summary: ContainerSummary): ContainerExplanation | undefined {
  const { Id: id, State: state = '', Status: status = '' } = summary;
  if (!['created', 'exited', 'dead'].includes(state)) return undefined;
  const name = summary.Names?.[0]?.replace(/^\//, '') ?? shortId(id);
  const exitCode = /^\w+ \((\d+)\)/.exec(status)?.[1];
  return {
    id: shortId(id),
    name,
    image: summary.Image ?? '',
    state,
    startedAt: '',
    ...composeOf(summary.Labels ?? {}),
    services: [],
    skipped: [notRunning(name, state, exitCode === undefined ? undefined : Number(exitCode))],
    notes: [],
  };
}

function composeOf(labels: Readonly<Record<string, string>>): Pick<ContainerExplanation, 'compose'> {
  const { [composeLabels.project]: project, [composeLabels.service]: service } = labels;
  return project === undefined || service === undefined ? {} : { compose: { project, service } };
}

function notRunning(name: string, state: string, exitCode: number | undefined): Skipped {
  const skipped = { port: '', set: [], meant: true };
  if (state === 'running') return { ...skipped, reason: 'the container is stopping', hint: 'let it run' };
  if (state === 'created') return { ...skipped, reason: 'the container is created, not started', hint: 'start it' };
  const reason = `the container is ${state}${exitCode === undefined ? '' : ` (exit code ${exitCode})`}`;
  // The engine starts it again by itself; why it ended is what matters.
  if (state === 'restarting') return { ...skipped, reason, hint: `see why it ends: docker logs ${name}`, meant: false };
  return { ...skipped, reason, hint: 'start it' };
}

/** The explanation as text: a heading for each container, a table of decisions for each service. */
export function formatExplanation(explanation: Explanation): string {
  if (explanation.containers.length === 0) return `No containers on ${explanation.engine}.\n`;
  return explanation.containers.map(formatContainer).join('\n');
}

function formatContainer(container: ContainerExplanation): string {
  const lines = [`${container.name} (${container.id}, image ${container.image}, ${container.state})`];
  for (const service of container.services) {
    lines.push(`  port ${service.containerPort} -> service ${service.name}`);
    const rows = [
      ['', 'VALUE', 'BECAUSE'],
      ...service.decisions.map(({ what, value, because }) => [
        // The ID of the service is in each ID of its checks, and stands above.
        what.replace(/^check service:.*$/, (id) =>
          `check ${id.slice(`check service:${service.id}:`.length)}`.trimEnd(),
        ),
        value === '' ? 'none' : value,
        because,
      ]),
    ];
    lines.push(...table(rows).map((line) => `    ${line}`));
  }
  for (const { port, reason, hint } of container.skipped) {
    lines.push(
      `  ${port === '' ? 'not registered' : `port ${port} not registered`}: ${reason}`,
      `    to change it: ${hint}`,
    );
  }
  for (const note of container.notes) lines.push(`  note: ${note}`);
  return `${lines.join('\n')}\n`;
}

function table(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column]!))
      .join('  ')
      .trimEnd(),
  );
}
