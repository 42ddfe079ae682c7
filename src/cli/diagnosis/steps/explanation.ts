/** The wording that the steps share. */
import { belongsToEcsTask } from '../../../base/model/index.ts';
import { capitalize, type Finding } from '../../../views/index.ts';
import type { Attempt, Connection } from '../probe/system.ts';
import { endpointText } from '../trace/select-instances.ts';
import type { CallTrace } from '../trace/trace-call.ts';

export interface CallFinding extends Finding {
  /** The container to which a failed connection went. Unlike `container`, it is not said to be at fault. */
  readonly calledContainer?: string | undefined;
}

/** A finding that is critical and concerns the called name, unless it says otherwise. */
export type Explanation = Pick<Finding, 'code' | 'cause'> & Partial<CallFinding>;

export const asWarning = (explanation: Explanation): Explanation => ({ ...explanation, severity: 'warning' });

/** Returns the advice that fits the container. @param inEcs The advice if it belongs to an ECS task. */
export const adviceFor = (container: { readonly name: string } | undefined, usual: string, inEcs: string): string =>
  container !== undefined && belongsToEcsTask(container) ? inEcs : usual;

export const describeCaller = ({ access, caller }: CallTrace): string =>
  caller ? `the container ${caller.name}` : access ? 'a new container on the default bridge' : 'this host';

const resultTexts: Readonly<Record<Connection, string>> = {
  connected: 'succeeds',
  refused: 'is refused',
  closed: 'is accepted and closed at once',
  'timed out': 'times out',
  unreachable: 'finds no route',
  'no local port': 'gets no local port, because all ephemeral ports are in use',
};

export function describeAttempt(from: string, attempt: Attempt): string {
  const { result, greeting } = attempt;
  const message = result === 'closed' && greeting !== undefined ? `, with the message "${greeting}"` : '';
  return `A connection from ${from} to ${endpointText(attempt)} ${resultTexts[result]}${message}.`;
}

/** Returns a sentence with a leading space, or "" if there are no such names. */
export const listUsableNames = (trace: CallTrace): string =>
  trace.usableNames.length === 0
    ? ''
    : ` ${capitalize(describeCaller(trace))} can use these names: ${trace.usableNames.join(', ')}.`;

/** Returns the setting that makes a name lead to the container's host. */
export const hostEntryFor = (container: { readonly name: string } | undefined, name = 'host.docker.internal'): string =>
  adviceFor(
    container,
    `"extra_hosts: ${name}:host-gateway"`,
    `an entry in extraHosts that maps ${name} to the bridge's gateway`,
  );

/** ECS cannot attach a task to a user-defined network. */
export const ecsNetworkRemedy =
  "Call the service's registered name. Within one ECS task, you can also use links in the task definition.";
