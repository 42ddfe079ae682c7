/** The msgpack wire shapes of host reports. Decoding also validates the types in a report from another host. */
import { converted, optOmitEmpty, optOmitNil, record, shapes, text } from '../../codec/index.ts';
import type { ContainerVerdict } from '../containers/container-verdict.ts';
import type { Decision, Setting, Skipped } from '../containers/decisions.ts';
import type { DeployedContainer, DeployedFault } from '../containers/deployed-container.ts';
import type { CheckCaveat, ReportedCheck } from '../check-details.ts';
import type {
  ContainerExit,
  HostReport,
  HostReportCalls,
  HostReportsRequest,
  HostReportState,
  NoteTopics,
  ReportedContainer,
  ReportedService,
  StoredHostReport,
} from '../host-report.ts';
import type { AgentProblem } from '../problem.ts';
import type { ServiceChange } from '../timeline.ts';
import { dcFields, writeFields } from './common-fields.ts';

const { bool, bytes, fullList, int, str, uint } = shapes;

/** The latest time that a JavaScript date can hold, in ms since 1970. */
const timeMsMax = 8.64e15;
const timeMs = converted<number, number>(uint, { to: Math.round, from: (ms) => Math.min(ms, timeMsMax) });
const note = optOmitEmpty(str);
const strings = fullList(str);

const settings = fullList(
  record<Setting>({
    what: text<Setting['what']>(),
    name: str,
    value: optOmitNil(str),
    key: optOmitEmpty(str),
    container: optOmitEmpty(str),
    effect: optOmitEmpty(str),
  }),
);
export const reportedDecisions = fullList(record<Decision>({ what: str, value: str, because: str, set: settings }));

const workloadFields = {
  compose: optOmitNil(record<NonNullable<ReportedContainer['compose']>>({ project: str, service: str })),
  taskTemplate: optOmitEmpty(str),
};

export const reportedContainer = record<Omit<ReportedContainer, 'dependsOn'>>({
  id: str,
  name: str,
  image: str,
  state: str,
  startedAt: str,
  ...workloadFields,
  ecs: optOmitNil(record<NonNullable<ReportedContainer['ecs']>>({ task: str, family: str })),
  services: fullList(
    record<ReportedService>({
      id: str,
      name: str,
      address: str,
      port: int,
      tags: strings,
      containerPort: str,
      internalNetwork: optOmitNil(record<NonNullable<ReportedService['internalNetwork']>>({ name: str, driver: str })),
      decisions: reportedDecisions,
    }),
  ),
  skipped: fullList(record<Skipped>({ port: str, reason: str, hint: str, set: settings, meant: bool })),
  notes: strings,
  warnings: optOmitNil(strings),
  topics: optOmitNil(
    record<NoteTopics>({ misspelledName: note, stoppedHealthcheck: note, separateNetwork: note, labelSelector: note }),
  ),
  requestedNames: optOmitNil(strings),
  verdict: optOmitNil(
    record<Pick<ContainerVerdict, 'state' | 'fault' | 'exit' | 'memoryKills'>>({
      state: str,
      fault: optOmitEmpty(text<DeployedFault>()),
      exit: optOmitNil(
        record<NonNullable<ContainerVerdict['exit']>>({
          code: int,
          cause: optOmitEmpty(str),
          likelyCause: optOmitEmpty(str),
          wasOutOfMemory: optOmitEmpty(bool),
        }),
      ),
      memoryKills: optOmitNil(record<NonNullable<ContainerVerdict['memoryKills']>>({ count: uint, at: timeMs })),
    }),
  ),
  startError: optOmitEmpty(str),
});

export const deployedContainer = record<DeployedContainer>({
  id: str,
  name: str,
  project: str,
  service: str,
  image: str,
  imageId: str,
  state: str,
  startedMs: timeMs,
  exitedMs: timeMs,
  exitCode: int,
  restarts: uint,
  registeredAs: strings,
  fault: optOmitEmpty(text<DeployedFault>()),
  isReleasing: optOmitEmpty(bool),
});

const checkCaveat = record<{ readonly kind: CheckCaveat['kind']; readonly sinceMs?: number }>({
  kind: text<CheckCaveat['kind']>(),
  sinceMs: optOmitEmpty(timeMs),
});

export const reportedCheck = record<ReportedCheck>({
  id: str,
  service: str,
  status: str,
  hasResult: bool,
  sinceMs: optOmitEmpty(timeMs),
  caveat: optOmitNil(
    converted<CheckCaveat, { readonly kind: CheckCaveat['kind']; readonly sinceMs?: number }>(checkCaveat, {
      to: (caveat) => caveat,
      from: ({ kind, sinceMs = 0 }) => (kind === 'unverified' ? { kind, sinceMs } : { kind }),
    }),
  ),
  isStarting: optOmitEmpty(bool),
  expectedCause: optOmitEmpty(text<NonNullable<ReportedCheck['expectedCause']>>()),
  advice: optOmitEmpty(str),
  privateOutput: optOmitEmpty(str),
});

export const hostReport = record<HostReport>({
  isRegistering: bool,
  engineErrors: strings,
  containers: fullList(reportedContainer),
  omittedContainers: uint,
  exits: fullList(
    record<ContainerExit>({
      id: str,
      container: str,
      image: str,
      services: strings,
      at: timeMs,
      exitCode: int,
      cause: text<ContainerExit['cause']>(),
      causeBeforeRemoval: optOmitEmpty(text<ContainerExit['cause']>()),
      crashes: optOmitEmpty(uint),
      hasRestarted: bool,
      isRemoved: bool,
      ...workloadFields,
    }),
  ),
  deployed: optOmitNil(fullList(deployedContainer)),
  changes: fullList(
    record<ServiceChange>({
      kind: text<ServiceChange['kind']>(),
      service: str,
      serviceId: str,
      at: timeMs,
      from: optOmitEmpty(str),
    }),
  ),
  problems: fullList(
    record<AgentProblem>({
      code: text<AgentProblem['code']>(),
      severity: converted<AgentProblem['severity'], string>(str, {
        to: (severity) => severity,
        from: (severity) => (severity === 'warning' ? severity : 'critical'),
      }),
      title: str,
      subject: str,
      cause: str,
      remedy: str,
      since: str,
    }),
  ),
  checks: optOmitNil(fullList(reportedCheck)),
});

export const reportHostRequest = record<HostReportCalls['Internal.ReportHost']['request']>({
  ...writeFields,
  Node: str,
  NodeID: optOmitEmpty(str),
  Address: optOmitEmpty(str),
  Version: str,
  Report: hostReport,
  Decisions: bytes,
});

export const hostReportsRequest = record<HostReportsRequest>({
  ...dcFields,
  Node: str,
  Name: str,
  OnlyProblems: bool,
  WithContainers: optOmitEmpty(bool),
  Since: optOmitEmpty(str),
  Offset: uint,
});

const stateFields = { Node: str, Status: text<HostReportState['Status']>(), AgeMs: uint };

export const hostReportsReply = record<HostReportCalls['Internal.HostReports']['reply']>({
  Reports: fullList(record<StoredHostReport>({ ...stateFields, Report: hostReport, Decisions: bytes })),
  Unchanged: optOmitNil(fullList(record<HostReportState>(stateFields))),
  Cursor: optOmitEmpty(str),
  NextOffset: uint,
  ResultsFilteredByACLs: optOmitEmpty(bool),
});
