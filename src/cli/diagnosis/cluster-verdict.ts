/** Words the first line of `doctor -cluster`. Each finding counts in one of its sentences. */
import { count, describeFailing, type FailingContainer, type Finding, formatList } from '../../views/index.ts';

const keyOf = (node: string, container: string | undefined): string => JSON.stringify([node, container]);

/** A service whose containers are starting is not counted as a problem, although it fails the command. */
export function clusterVerdict(
  findings: readonly Finding[],
  failing: readonly FailingContainer[],
  hosts: number,
): string {
  const current = findings.filter(({ isHistory }) => !isHistory);
  const failingKeys = new Set(failing.map(({ node, name }) => keyOf(node, name)));
  const others = current.filter(({ node, container }) => !failingKeys.has(keyOf(node, container)));
  const critical = others.filter(({ severity }) => severity === 'critical');
  const problems = critical.filter(({ isStarting }) => !isStarting).length;
  const starting = new Set(critical.flatMap(({ isStarting, services }) => (isStarting ? services : []))).size;
  const warnings = others.length - critical.length;
  const explained = new Set(current.map(({ node, container }) => keyOf(node, container)));
  const unexplained = failing.filter(({ node, name }) => !explained.has(keyOf(node, name)));
  const earlier = findings.length - current.length;
  const ofEarlier = earlier > 0 ? [`${count(earlier, 'earlier failure is', 'earlier failures are')} over.`] : [];
  const details = formatList(unexplained.map(({ node, name, label }) => `${name} on ${node} ${label}`));

  if (current.length === 0 && failing.every(({ condition }) => condition === 'check-failing')) {
    const result = `No problems found on ${count(hosts, 'host')}`;
    // A failed check lacks a finding only while its container is new and its service has a healthy instance.
    const ofNew = ` yet, but ${describeFailing(failing)}: ${details}. Beside a healthy instance, a new container gets two minutes to pass.`;
    return [`${result}${failing.length === 0 ? '.' : ofNew}`, ...ofEarlier].join(' ');
  }
  const sentences = [
    ...(failing.length > 0 ? [`${describeFailing(failing)}.`] : []),
    ...(unexplained.length > 0 ? [`Not listed below: ${details}.`] : []),
    ...(problems > 0 ? [`${count(problems, failing.length > 0 ? 'other problem' : 'problem')} found.`] : []),
    ...(starting > 0
      ? [`${count(starting, 'service is starting and has', 'services are starting and have')} no healthy instance yet.`]
      : []),
  ];
  const ofWarnings = `${warnings === 1 ? 'is' : 'are'} ${count(warnings, 'warning')}.`;
  if (sentences.length === 0) sentences.push(`No service is known to fail, but there ${ofWarnings}`);
  else if (warnings > 0) sentences.push(`There ${ofWarnings}`);
  return [...sentences, ...ofEarlier].join(' ');
}
