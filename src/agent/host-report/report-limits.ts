/** Selects the containers and the details of checks that fit into a host's report. */
import { encodeShape } from '../../base/codec/index.ts';
import { shortenMiddle } from '../../base/lib/index.ts';
import {
  type DeployedContainer,
  needsAttention,
  type ReportedCheck,
  type ReportedContainer,
} from '../../base/model/index.ts';
import { deployedContainer, reportedCheck, reportedContainer } from '../../base/model/wire/index.ts';

/** The total length of the private outputs, in characters. Eight complete ones fit, and more share it equally. */
const outputsLengthMax = 32 * 1024;
/** The length that each output keeps, in characters. It is enough for the request and the line with the cause. */
const outputLengthMin = 300;
/** The maximum number of stopped containers, because an engine may have thousands. */
const stoppedMax = 50;
/** The part of the report for the state of deployed containers, in bytes. It is enough for about 350. */
const deployedBytesMax = 96 * 1024;
/** The header of a list with many items is this much longer than that of the empty list, in bytes. */
const listHeaderBytes = 4;

interface Selection<T> {
  readonly kept: readonly T[];
  readonly freeBytes: number;
}

/** Takes the items in their order, and skips those for which too few bytes remain. */
function takeThatFit<T>(items: readonly T[], bytes: number, encode: (item: T) => Uint8Array): Selection<T> {
  const kept: T[] = [];
  let freeBytes = bytes;
  for (const item of items) {
    const size = encode(item).length;
    if (size > freeBytes) continue;
    freeBytes -= size;
    kept.push(item);
  }
  return { kept, freeBytes };
}

export function checksThatFit(checks: readonly ReportedCheck[], bytes: number): Selection<ReportedCheck> {
  const outputs = checks.filter(({ privateOutput }) => privateOutput !== undefined).length;
  const lengthMax = Math.max(outputLengthMin, Math.floor(outputsLengthMax / outputs));
  const shortened = checks.map((it) =>
    it.privateOutput ? { ...it, privateOutput: shortenMiddle(it.privateOutput, lengthMax) } : it,
  );
  return takeThatFit(shortened, bytes, (check) => encodeShape(reportedCheck, check));
}

/** Prefers the containers that have a fault. */
export function deployedThatFit(containers: readonly DeployedContainer[]): readonly DeployedContainer[] {
  const sorted = containers.toSorted((a, b) => Number(a.fault === undefined) - Number(b.fault === undefined));
  return takeThatFit(sorted, deployedBytesMax, (container) => encodeShape(deployedContainer, container)).kept;
}

/** Prefers the containers that need attention, and then those with services. */
export function containersThatFit(
  containers: readonly ReportedContainer[],
  bytes: number,
): Selection<ReportedContainer> {
  const rankOf = (it: ReportedContainer): number => (needsAttention(it) ? 0 : it.services.length > 0 ? 1 : 2);
  const isStopped = (it: ReportedContainer): boolean => rankOf(it) === 2 && it.startedAt === '';
  const others = containers.filter((it) => !isStopped(it)).sort((a, b) => rankOf(a) - rankOf(b));
  const sorted = [...others, ...containers.filter(isStopped).slice(0, stoppedMax)];
  return takeThatFit(sorted, bytes - listHeaderBytes, (it) => encodeShape(reportedContainer, withoutDecisions(it)));
}

export function withoutDecisions(container: ReportedContainer): ReportedContainer {
  return { ...container, services: container.services.map((service) => ({ ...service, decisions: [] })) };
}
