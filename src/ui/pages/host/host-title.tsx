/** The heading of the host page, with a summary of its health and the state of the Docker connection. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { RegistratorView } from '../../../http/index.ts';
import {
  type HostView,
  isTaskSidecar,
  leadingProblemOf,
  listEngineErrors,
  runsWithoutEngine,
  summarizeHost,
} from '../../../views/index.ts';
import { announceThrottled } from '../../components/live-region.tsx';
import { stateClasses } from '../../components/status-icon.tsx';

export function HostTitle(props: {
  readonly node: string;
  readonly registrator: RegistratorView;
  readonly view: HostView;
  readonly children: ComponentChildren;
}): JSX.Element {
  const { node, registrator, view, children } = props;
  const hasEngine = !runsWithoutEngine(registrator);
  const summary = summarizeHost(view, hasEngine, hasEngine && listEngineErrors(registrator).length > 0);
  useEffect(() => announceThrottled(summary), [summary]);
  return (
    <div class="title">
      <h1>{node}</h1>
      <p class="summary">
        <HostSummary view={view} text={summary} />
      </p>
      {children}
    </div>
  );
}

/** States whether the agent is connected to its engines, and with which address it registers their containers. */
export function EngineFacts({ registrator }: { readonly registrator: RegistratorView }): JSX.Element {
  const { hostAddress, engines } = registrator;
  if (engines.length === 0) {
    return (
      <p class="facts">
        <span>
          Container registration is disabled. Enable it with <code>-registrator</code>.
        </span>
      </p>
    );
  }
  if (runsWithoutEngine(registrator)) return <p class="facts">{listEngineErrors(registrator).join('. ')}.</p>;
  const isTask = isTaskSidecar(registrator);
  const address = isTask ? undefined : (hostAddress.ipv4 ?? hostAddress.ipv6);
  const source = isTask ? 'ECS task metadata' : 'Docker';
  return (
    <p class="facts">
      {address !== undefined && (
        <span>
          Host address: {address} ({hostAddress.source})
          {hostAddress.reach === 'this-host' && ', reachable only from this host and its containers'}
        </span>
      )}
      {engines.map(({ status: { engine }, error }) => (
        <span key={engine.name} title={engine.name}>
          {engine.state === 'up' && error === undefined
            ? `Connected to ${source}${engines.length > 1 ? ` at ${engine.name}` : ''}`
            : `Not connected to ${source}: ${error ?? engine.lastError ?? 'connecting'}`}
        </span>
      ))}
    </p>
  );
}

/** Renders the summary with its leading clause in the colour of the worst state. */
export function HostSummary({ view, text }: { readonly view: HostView; readonly text: string }): JSX.Element {
  const problem = leadingProblemOf(view);
  if (problem === undefined) return <b>{text}</b>;
  return (
    <>
      <b class={stateClasses[problem.state]}>{problem.text}</b>
      {text.slice(problem.text.length)}
    </>
  );
}
