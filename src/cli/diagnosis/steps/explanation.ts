/** The wording that the steps share. */
import { capitalize, type Finding } from '../../../views/index.ts';
import type { Attempt, Connection } from '../probe/system.ts';
import { endpointText } from '../trace/select-instances.ts';
import type { CallTrace } from '../trace/trace-call.ts';

/** A finding that is critical and concerns the called name, unless it says otherwise. */
export type Explanation = Pick<Finding, 'code' | 'cause' | 'remedy'> & Partial<Finding>;

export const asWarning = (explanation: Explanation): Explanation => ({ ...explanation, severity: 'warning' });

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
