/**
 * Explains why a name has no instance although nothing has failed: its container was stopped, is ignored or has another
 * service name. None of these states is a problem until a user asks about the name.
 */
import { commandLine } from '../../base/lib/index.ts';
import {
  belongsToEcsTask,
  type ContainerExit,
  type ContainerVerdict,
  isBroken,
  isFailedExit,
  mayBelongTo,
  type ReceivedHostReport,
  type ReportedContainer,
} from '../../base/model/index.ts';
import { formatList } from '../format.ts';
import { notRegisteredFinding, startErrorFinding } from './container-findings.ts';
import { faultLabelOf } from './fault-findings.ts';
import { isExitOfTask, isSidecarNode, startRemedy, taskStatusRemedy } from './ecs-remedies.ts';
import { ago, describeReportAge, type Finding, subjectOf } from './finding.ts';
import { earlyExitGuess, logStep, type Remedy, startStep } from './remedy.ts';

/**
 * @param reports The parts of the reports that concern the name.
 * @param explained The findings that the caller already has. Their containers are skipped.
 * @param completeReport A report with all containers of its host, which can tell why one was never started.
 */
export function absenceFindings(
  name: string,
  reports: readonly ReceivedHostReport[],
  explained: readonly Finding[],
  nowMs: number,
  completeReport?: ReceivedHostReport,
): readonly Finding[] {
  return reports.flatMap((report) => {
    const { node, exits } = report;
    const seen = new Set(explained.filter((each) => each.node === node).map(({ container }) => container));
    const isFirst = (container: string): boolean => !seen.has(container) && Boolean(seen.add(container));
    const common = { severity: 'critical', node, services: [name] } as const;
    const unstarted = new Set(report.containers.filter(({ startError }) => startError).map(({ id }) => id));
    const verdicts = new Map(report.containers.map(({ id, verdict }) => [id, verdict]));
    const ended = exits
      .toReversed()
      .filter(({ id, container, hasRestarted }) => !hasRestarted && !unstarted.has(id) && isFirst(container))
      .map((exit): Finding => {
        const { id, container, services, isRemoved } = exit;
        const how = describeEnd(exit, nowMs);
        return {
          ...common,
          code: 'container_stopped',
          container,
          cause: `${subjectOf(node, container, services)} ${how}${isRemoved ? ', and was removed' : ''}.`,
          ...(isExitOfTask(exit, report.containers)
            ? { remedy: taskStatusRemedy }
            : remedyForEnded(node, exit, verdicts.get(id))),
        };
      });
    const others = report.containers.filter((container) => isFirst(container.name));
    const { containers: neighbors } = completeReport?.node === node ? completeReport : report;
    return [...ended, ...others.map((container) => ({ ...common, ...explain(name, container, report, neighbors) }))];
  });
}

function describeEnd(exit: ContainerExit, nowMs: number): string {
  const cause = exit.causeBeforeRemoval ?? exit.cause;
  const when = ago(exit.at, nowMs);
  if (cause === 'stopped') return `${faultLabelOf(cause)} ${when}`;
  return `${isFailedExit(cause) ? faultLabelOf(cause) : 'exited'} ${when}, with exit code ${exit.exitCode}`;
}

function remedyForEnded(
  node: string,
  { container, cause, isRemoved }: ContainerExit,
  verdict: ContainerVerdict | undefined,
): Remedy {
  if (isRemoved) return { remedy: 'Deploy the service again, or stop its callers.' };
  // Another start would end in the same way.
  const usual: Remedy =
    cause === 'finished'
      ? { ...earlyExitGuess, step: logStep(`Read its logs on ${node}`, container) }
      : { step: startStep(`Start it on ${node}`, container) };
  return remedyForFinished(verdict) ?? usual;
}

/** A start would repeat a job, such as a migration. Returns undefined if the user should start it. */
function remedyForFinished(verdict: ContainerVerdict | undefined): Remedy | undefined {
  if (verdict?.state === 'completed') return { remedy: 'It is a job that has completed, so it takes no calls.' };
  const isBetweenRuns = verdict?.state === 'restarting' && verdict.fault === undefined;
  return isBetweenRuns ? { remedy: 'It is between two runs, and Docker starts it again.' } : undefined;
}

type Explanation = Pick<Finding, 'code' | 'container' | 'cause'> & Remedy & Partial<Pick<Finding, 'severity'>>;

/** Compose creates all containers of a project first, and starts none whose dependency has failed. */
function neverStarted(
  node: string,
  container: ReportedContainer,
  neighbors: readonly ReportedContainer[],
): Explanation {
  const { name, compose } = container;
  const common = { code: 'container_stopped', container: name } as const;
  const cause = `${subjectOf(node, name, [])} ${faultLabelOf('not-started')}.`;
  if (compose === undefined) return { ...common, cause, ...startRemedy(node, container) };
  const obstacles = dependenciesOf(container, neighbors).filter(mayDelayOthers);
  if (obstacles.length === 0)
    return {
      ...common,
      cause,
      remedy: 'Start its Compose project again. Compose prints why it does not start a container.',
    };
  const names = obstacles.map((it) => it.name);
  return {
    ...common,
    cause: `${cause} It depends on ${formatList(names)}, which ${names.length === 1 ? 'has failed or is' : 'have failed or are'} not healthy yet.`,
    step: {
      intro: `For the cause, run this on ${node}`,
      command: commandLine('portolan doctor', {}, [names[0]!], { '-show-logs': true }),
    },
  };
}

/** Includes the dependencies of those that have not been started either. */
function dependenciesOf(
  container: ReportedContainer,
  neighbors: readonly ReportedContainer[],
): readonly ReportedContainer[] {
  const project = neighbors.filter(({ compose }) => compose?.project === container.compose?.project);
  const found = new Set(project.filter(({ id }) => id === container.id));
  // The iteration also visits the containers that it adds.
  for (const { dependsOn = [] } of found)
    for (const each of project) if (dependsOn.includes(each.compose!.service)) found.add(each);
  return [...found].filter(({ id }) => id !== container.id);
}

const mayDelayOthers = ({ verdict, startError }: ReportedContainer): boolean =>
  startError !== undefined ||
  (verdict !== undefined && (isBroken(verdict) || verdict.state === 'starting' || (verdict.exit?.code ?? 0) !== 0));

function explain(
  name: string,
  container: ReportedContainer,
  report: ReceivedHostReport,
  neighbors: readonly ReportedContainer[],
): Explanation {
  const { node } = report;
  const subject = subjectOf(node, container.name, []);
  const registered = [...new Set(container.services.map((service) => service.name))];
  const [skipped] = container.skipped;
  if (report.status !== 'alive') {
    return {
      code: 'node_left',
      container: container.name,
      cause: `${subject} was ${describeReportAge(report)}, but the agent there has ${report.status} since.`,
      remedy: isSidecarNode(node)
        ? taskStatusRemedy
        : `Start the agent on ${node}, or run the service on another host.`,
    };
  }
  const notStarted = startErrorFinding(node, container);
  if (notStarted !== undefined) return notStarted;
  if (container.state === 'created') return neverStarted(node, container, neighbors);
  if (registered.length === 0 && container.startedAt !== '' && skipped !== undefined) {
    return notRegisteredFinding(node, container, skipped);
  }
  if (registered.length === 0) {
    const ofTask = belongsToEcsTask(container) ? { remedy: taskStatusRemedy } : undefined;
    return {
      code: 'container_stopped',
      container: container.name,
      cause: `${subject} is not running: ${skipped?.reason ?? container.state}.`,
      ...(ofTask ??
        remedyForFinished(container.verdict) ?? {
          step: logStep(`Read its logs on ${node}, and then start it`, container.name),
        }),
    };
  }
  if (registered.includes(name)) {
    return {
      code: 'service_not_in_catalog',
      container: container.name,
      cause: `${subject} provides ${name}, but the service is not in the catalog, or this token cannot read it.`,
      step: { intro: `If it was not started just now, run this on ${node}`, command: 'portolan doctor' },
    };
  }
  const { compose } = container;
  const inProject = `${compose?.project}-${compose?.service}`;
  // SERVICE_NAME would remove the short name with which the project's containers call it.
  if (compose?.service === name && registered.some((each) => mayBelongTo(inProject, each))) {
    return {
      code: 'registered_under_other_name',
      severity: 'warning',
      container: container.name,
      cause: `${subject} is the service ${name} of the Compose project ${compose.project}, and is registered as ${formatList(registered)}. That project's containers call it as ${name}, from another host only if it has the label SERVICE_CLUSTER_PORTS.`,
      remedy: `Other programs call ${inProject}.`,
      step: { intro: 'To test a call, run', command: commandLine('portolan doctor', {}, [inProject]) },
    };
  }
  return {
    code: 'registered_under_other_name',
    container: container.name,
    cause: `${subject} is registered as ${formatList(registered)}, and not as ${name}.`,
    remedy: `Call that name, or set the label SERVICE_NAME=${name}.`,
    step: { intro: 'To follow a call to it, run', command: commandLine('portolan doctor', {}, [registered[0]!]) },
  };
}
