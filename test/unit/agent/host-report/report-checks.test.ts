import { expect, test } from 'vitest';
import { buildReport } from '../../../../src/agent/host-report/build-report.ts';
import { encodeShape } from '../../../../src/base/codec/index.ts';
import { hostReportBytesMax, type ReportedCheck } from '../../../../src/base/model/index.ts';
import { hostReport } from '../../../../src/base/model/wire/index.ts';

const checksOf = (length: number, fields: Partial<ReportedCheck>): ReportedCheck[] =>
  Array.from({ length }, (_, index) => ({
    id: `service:host:${fields.status}-${index}:80`,
    service: 'web',
    status: '',
    hasResult: true,
    sinceMs: 1e12,
    ...fields,
  }));

test('a full report has every failing check with both ends of its output, and drops passing ones', async () => {
  const failing = checksOf(100, { status: 'critical', privateOutput: `start ${'x'.repeat(4000)} cause` });
  const checkDetails = [...checksOf(5000, { status: 'passing' }), ...failing];
  const { Report } = await buildReport({ lists: [], exits: [], events: [], problems: [], checkDetails });
  expect(encodeShape(hostReport, Report).length).toBeLessThanOrEqual(hostReportBytesMax);
  expect(Report.checks?.filter(({ privateOutput = '' }) => /^start .*….* cause$/.test(privateOutput))).toHaveLength(
    100,
  );
});
