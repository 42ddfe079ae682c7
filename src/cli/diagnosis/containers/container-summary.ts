/** Words the verdict about the containers that the user has named, and lists what was examined. The functions are pure. */
import { asSentence, count, subjectOf } from '../../../views/index.ts';
import type { Host } from '../../host-view/index.ts';
import { detailsWithoutCall } from '../call-details.ts';
import type { Diagnosis } from '../diagnosis.ts';
import type { CalledName } from '../trace/called-name.ts';
import type { NamedContainer } from './named-containers.ts';
import type { OwnVerdict } from './own-verdict.ts';
import type { ServiceCalls } from './service-calls.ts';

export interface JudgedContainers extends ServiceCalls {
  readonly host: Host;
  readonly called: CalledName;
  readonly named: readonly NamedContainer[];
  readonly failing: readonly NamedContainer[];
  /** The verdicts of the containers without a service. */
  readonly own: ReadonlyMap<NamedContainer, OwnVerdict>;
  readonly findings: Diagnosis['findings'];
}

export function summarizeContainers(judged: JudgedContainers): Pick<Diagnosis, 'verdict' | 'sections' | 'details'> {
  const { host, called, named, failing, calls } = judged;
  const rows = named.map((it) => rowOf(it, failing.includes(it)));
  const projects = [...new Set(named.map(({ container }) => container.compose?.project))];
  return {
    verdict: failing.length > 0 ? describeFailure(judged) : describeSuccess(judged),
    sections: {
      Containers:
        named.length > 1 ? rows.map(({ node, container, image, state }) => [node, container, image, state]) : [],
      Notes: listNotes(judged).map((note) => [note]),
      // The tables of a call add nothing to the finding about a container that gets no calls.
      ...mergeSections(calls.filter(({ port }) => failing.length < named.length || port === 'open')),
    },
    // Scripts get the fields of a call: those of the first one, with the instances of all.
    details: {
      ...(calls[0]?.details ?? detailsWithoutCall(called, host)),
      project: (projects.length === 1 && projects[0]) || null,
      instances: calls.flatMap(({ details }) => details.instances),
      containers: rows,
    },
  };
}

const subjectOfNamed = ({ report, container }: NamedContainer): string => subjectOf(report.node, container.name, []);

function describeFailure({ called, named, failing, findings }: JudgedContainers): string {
  const ofContainers = findings.filter(({ container }) => failing.some((it) => it.container.name === container));
  const [one, many] = ofContainers.every(({ isStarting }) => isStarting)
    ? ['is starting', 'are starting']
    : ['does not work', 'do not work'];
  if (named.length === 1) return `${subjectOfNamed(named[0]!)} ${one}:`;
  return `${failing.length} of the ${count(named.length, 'container')} of ${called.host} ${failing.length === 1 ? one : many}:`;
}

function describeSuccess({ called, named, own, calls }: JudgedContainers): string {
  const failedCall = calls.find(({ hasFailed }) => hasFailed);
  const ofContainers =
    named.length === 1
      ? `${subjectOfNamed(named[0]!)} ${own.get(named[0]!)?.activity ?? 'runs'}.`
      : `The ${count(named.length, 'container')} of ${called.host} ${failedCall ? 'run' : 'work'}.`;
  const reason = own.size < named.length ? 'No registered port is in use' : 'No service is registered';
  if (calls.length === 0) return `${ofContainers} ${reason}, so no call was tested.`;
  return [ofContainers, ...(failedCall ? [failedCall] : calls).map(({ verdict }) => verdict)].join(' ');
}

function listNotes({ named, own, notes: ofCalls }: JudgedContainers): readonly string[] {
  const ofContainers = [...own].flatMap(([{ container }, { activity, notes = [] }]) => {
    const skipped = activity !== undefined && container.state === 'running' ? container.skipped : [];
    const reasons = skipped.map(({ port, reason }) => asSentence(port === '' ? reason : `port ${port}: ${reason}`));
    return [...reasons, ...notes].map((note) => (named.length > 1 ? `${container.name}: ${note}` : note));
  });
  return [...ofContainers, ...ofCalls];
}

function rowOf({ report: { node }, container }: NamedContainer, isFailing: boolean) {
  const { name, image, state, verdict, services } = container;
  const registeredAs = [...new Set(services.map((service) => service.name))];
  return { node, container: name, image, state: verdict?.state ?? state, isFailing, registeredAs };
}

function mergeSections(calls: readonly Diagnosis[]): Diagnosis['sections'] {
  const titles = new Set(calls.flatMap(({ sections }) => Object.keys(sections)));
  const rowsOf = (title: string): Diagnosis['sections'][string] => {
    const rows = calls.flatMap(({ sections }) => sections[title] ?? []);
    return [...new Map(rows.map((row) => [JSON.stringify(row), row])).values()];
  };
  return Object.fromEntries([...titles].map((title) => [title, rowsOf(title)]));
}
