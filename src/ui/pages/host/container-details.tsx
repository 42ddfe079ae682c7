/**
 * The details panel for a row of the host page. It shows the state and example queries. For each registered value, it
 * also shows where the value comes from and which setting changes it.
 */
import type { JSX } from 'preact';
import { type Decision, flapWindowMs, type Skipped, type TimelineEvent } from '../../../base/model/index.ts';
import type { ContainerExplanation } from '../../../host/registrator/index.ts';
import {
  composeUpCommand,
  asSentence,
  capitalize,
  describeEvent,
  formatDuration,
  type HostRow,
  type HostView,
  hostPort,
  precedingEvents,
  snippetOf,
  isHealthy,
  isDiscoverable,
  shownStateOf,
} from '../../../views/index.ts';
import { CliCommand } from '../../components/cli-command.tsx';
import { CopyButton, Snippet } from '../../components/copy-button.tsx';
import { age, clock } from '../../components/live-time.ts';
import { StatusIcon } from '../../components/status-icon.tsx';
import { pageUrl } from '../../router.ts';
import { CheckList } from '../catalog/check-list.tsx';
import { HealthLabel } from '../catalog/health-cell.tsx';
import { instanceUrl } from '../catalog/instance-accessors.ts';
import { PermittedCallers } from '../catalog/private-ports.tsx';
import { QueryExamples } from '../catalog/query-examples.tsx';
import { ContainerRun, type HostProps } from './container-run.tsx';
import type { HostItem } from './host-items.ts';

export function ContainerDetails({ line, ...host }: HostProps & { readonly line: HostItem }): JSX.Element {
  const { node, history } = host;
  const { container, isFailing } = line;
  const run = container && <ContainerRun {...host} name={container.name} container={container} isFailing={isFailing} />;
  if (line.failure !== undefined) return <Failure line={line} node={node} run={run} />;
  if (line.skipped !== undefined) return <NotRegistered line={line} node={node} run={run} />;
  const service = line.service!;
  const { name } = service;
  return (
    <>
      <div>
        <Back node={node} />
        <h2 class="service-name">{name}</h2>
        <p>
          <StatusIcon state={shownStateOf(line.health)} /> <HealthLabel {...line.health} />{' '}
          {line.since !== undefined && line.health.state !== 'unchecked' && line.health.state !== 'stopping' && (
            <span class="muted">
              since {clock(line.since)} ({age(line.since)})
            </span>
          )}
        </p>
        {container !== undefined && (
          <p class="muted">
            Container {container.name}, image {container.image}
          </p>
        )}
        {line.flaps > 0 && (
          <p>
            <b class="warn">Flapping:</b> the status changed {line.flaps} times in the last{' '}
            {formatDuration(flapWindowMs)}.
          </p>
        )}
      </div>
      <Notes title="Warnings" notes={line.container?.warnings} />
      {run}
      <div class="bar">
        <a href={instanceUrl(name, node, service.id)}>Instance details and maintenance</a>
      </div>
      <PermittedCallers services={[{ Meta: line.meta ?? {} }]} heading="h3" />
      {line.checks.length + line.nodeChecks.length > 0 && (
        <section>
          <h3>Health checks</h3>
          <CheckList checks={[...line.checks, ...line.nodeChecks]} />
        </section>
      )}
      {line.checks.length === 0 && (
        <section>
          <h3>No health check</h3>
          <p>
            A service without a health check is always reported as passing. To add a check,{' '}
            {line.container ? 'set this container label' : 'add this to the service definition'}:
          </p>
          <Snippet
            text={
              line.container
                ? snippetOf({ what: 'label', name: 'SERVICE_CHECK_HTTP', value: '/health' }, line.container)
                : `"check": { "http": "http://${hostPort('127.0.0.1', service.port)}/health", "interval": "10s" }`
            }
          />
        </section>
      )}
      <PrecedingEvents line={line} events={history.events} node={node} />
      <section>
        <h3>Query this service</h3>
        <QueryExamples name={name} />
        <p class="muted">
          <a href={pageUrl('services', name)}>All instances of {name}</a>
          {!isDiscoverable(line.health.state) && '. This instance is currently excluded from DNS responses.'}
        </p>
      </section>
      {container !== undefined && (
        <section>
          <h3>Registration details (expand a row to see how to change it)</h3>
          <div class="why">
            {service.decisions.map((decision) => (
              <Reason key={decision.what} decision={decision} line={line} />
            ))}
          </div>
        </section>
      )}
      <Notes title="Notes" notes={informationOf(line)} />
    </>
  );
}

const Back = ({ node }: { readonly node: string }): JSX.Element => (
  <p class="back">
    <a href={pageUrl('nodes', node)}>All containers on {node}</a>
  </p>
);

/** The details panel for a container that is not in the host's table. A bookmark or a timeline link can lead to it. */
export function MissingContainer(props: HostProps & { readonly name: string; readonly view: HostView }): JSX.Element {
  const { name, view, ...host } = props;
  const { node, logs } = host;
  const container = view.containers.find((each) => each.name === name);
  const exclusion = container?.startedAt === '' ? undefined : container?.skipped[0];
  return (
    <>
      <div>
        <Back node={node} />
        <h2 class="service-name">{name.replace(/^=/, '')}</h2>
        <p>
          {exclusion === undefined
            ? 'This container is not running on this host.'
            : `This container is not registered: ${exclusion.reason}.`}
        </p>
        {exclusion !== undefined && exclusion.hint !== '' && <p class="muted">Hint: {exclusion.hint}.</p>}
      </div>
      {exclusion !== undefined && <Remedies node={node} container={container!} set={exclusion.set} />}
      <ContainerRun {...host} name={name} container={container} isFailing={false} />
      {logs !== 'remote' && (
        <p class="muted">
          <a href={pageUrl('nodes', node, 'timeline')}>Timeline of {node}</a>
        </p>
      )}
    </>
  );
}

function Reason({ decision, line }: { readonly decision: Decision; readonly line: HostRow }): JSX.Element {
  const { what, value, because, set } = decision;
  return (
    <details>
      <summary>
        <span class="k">{what.replace(/^check .*/, 'check')}</span>
        {what === 'tags' && value !== '' ? (
          <span class="v one-per-line">
            {line.service!.tags.map((tag, index) => (
              <span key={index}>{tag}</span>
            ))}
          </span>
        ) : (
          <span class="v">{value || 'none'}</span>
        )}
        <span class="c" />
        <span class="b">{because}</span>
      </summary>
      <div class="snip">
        {set.length === 0 && 'This value is not configurable.'}
        {set.map((setting) => (
          <div key={setting.name + (setting.effect ?? '')}>
            {setting.effect !== undefined && <p class="muted">{capitalize(setting.effect)}:</p>}
            <CopyButton text={snippetOf(setting, line.container!)} />
          </div>
        ))}
      </div>
    </details>
  );
}

interface PanelProps {
  readonly line: HostRow;
  readonly node: string;
  readonly run: JSX.Element | undefined;
}

function Failure({ line, node, run }: PanelProps): JSX.Element {
  const { name, label } = line.failure!;
  const { absentServices = [] } = line;
  return (
    <>
      <div>
        <Back node={node} />
        <h2>{name}</h2>
        <p>
          <StatusIcon state="critical" /> <b class="crit">The container {label}.</b>
        </p>
        {absentServices.map((service) => (
          <p key={service} class="muted">
            <a href={pageUrl('services', service)}>All instances of {service}</a>
          </p>
        ))}
      </div>
      <Notes title="Warnings" notes={line.container?.warnings} />
      {run}
    </>
  );
}

function NotRegistered({ line, node, run }: PanelProps): JSX.Element {
  const container = line.container!;
  const { reason, hint, set } = line.skipped!;
  return (
    <>
      <div>
        <Back node={node} />
        <h2>{container.name}</h2>
        <p>
          <StatusIcon state="none" /> <b>not registered</b>{' '}
          {line.since !== undefined && <span class="muted">(started at {clock(line.since)})</span>}
        </p>
      </div>
      <Notes title="Warnings" notes={container.warnings} />
      {run}
      {container.startError === undefined && (
        <section>
          <h3>Reason</h3>
          <p>
            {line.port === '' ? '' : `Port ${line.port}: `}
            {line.port === '' ? capitalize(reason) : reason}.
          </p>
        </section>
      )}
      {(set.length === 0 || line.skipped!.meant) && (
        <section>
          <h3>How to fix</h3>
          <p>{asSentence(hint)}</p>
        </section>
      )}
      <Remedies node={node} container={container} set={set} />
      <Notes title="Notes" notes={informationOf(line)} />
    </>
  );
}

/** Shows the settings that would register a container or one of its ports. */
function Remedies(props: {
  readonly node: string;
  readonly container: ContainerExplanation;
  readonly set: Skipped['set'];
}): JSX.Element {
  const { node, container, set } = props;
  const apply = composeUpCommand(container);
  return (
    <>
      {set.map((setting, index) => (
        <section key={setting.name + index}>
          <h3>{setting.effect === undefined ? 'How to fix' : `This ${setting.effect}`}</h3>
          <Snippet text={snippetOf(setting, container)} />
        </section>
      ))}
      {apply !== undefined && set.length > 0 && (
        <section>
          <h3>Apply the change</h3>
          <p>Run this in the project's directory:</p>
          {/* `portolan deploy` runs on the workstation, and not in the agent's container. */}
          {container.deployment === undefined ? <CliCommand node={node} command={apply} /> : <Snippet text={apply} />}
        </section>
      )}
    </>
  );
}

function informationOf({ container }: HostRow): readonly string[] | undefined {
  return container?.notes.filter((note) => container.warnings?.includes(note) !== true);
}

function Notes(props: { readonly title: string; readonly notes: readonly string[] | undefined }): JSX.Element | null {
  const { title, notes = [] } = props;
  if (notes.length === 0) return null;
  return (
    <section>
      <h3>{title}</h3>
      <ul class="lines">
        {notes.map((note) => (
          <li key={note}>{capitalize(note)}</li>
        ))}
      </ul>
    </section>
  );
}

/**
 * Lists the host's events shortly before the check changed state, nearest first. The wording does not claim that they
 * caused the change.
 */
function PrecedingEvents(props: {
  readonly line: HostRow;
  readonly events: readonly TimelineEvent[];
  readonly node: string;
}): JSX.Element | null {
  const { line, events, node } = props;
  const before = isHealthy(line.health.state) ? [] : precedingEvents(line.service!.id, events);
  if (before.length === 0) return null;
  return (
    <section>
      <h3>Preceding events</h3>
      {before.map(({ event, seconds }) => (
        <p key={event.index}>
          {event.container || event.service} {describeEvent(event)}, {seconds} s earlier.
        </p>
      ))}
      <p>
        <a href={pageUrl('nodes', node, 'timeline')}>Timeline</a>
      </p>
    </section>
  );
}
