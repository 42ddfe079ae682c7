/** Selects the details of checks that fit into a host's report. */
import { encodeShape } from '../../base/codec/index.ts';
import { shortenMiddle } from '../../base/lib/index.ts';
import type { ReportedCheck } from '../../base/model/index.ts';
import { reportedCheck } from '../../base/model/wire/index.ts';

/** The total length of the private outputs, in characters. Eight complete ones fit, and more share it equally. */
const outputsLengthMax = 32 * 1024;
/** The length that each output keeps, in characters. It is enough for the request and the line with the cause. */
const outputLengthMin = 300;

/** Returns the checks that fit into `bytes`, and the number of bytes that remain. */
export function checksThatFit(
  checks: readonly ReportedCheck[],
  bytes: number,
): { readonly kept: readonly ReportedCheck[]; readonly freeBytes: number } {
  const outputs = checks.filter(({ privateOutput }) => privateOutput !== undefined).length;
  const lengthMax = Math.max(outputLengthMin, Math.floor(outputsLengthMax / outputs));
  const kept: ReportedCheck[] = [];
  let freeBytes = bytes;
  for (const complete of checks) {
    const { privateOutput } = complete;
    const check = privateOutput ? { ...complete, privateOutput: shortenMiddle(privateOutput, lengthMax) } : complete;
    const size = encodeShape(reportedCheck, check).length;
    if (size > freeBytes) continue;
    freeBytes -= size;
    kept.push(check);
  }
  return { kept, freeBytes };
}
