import { expect, test } from 'vitest';
import { withJoinDiagnosis } from '../../../../src/agent/problems/join-diagnosis.ts';
import type { ProblemCode, ProblemReport } from '../../../../src/base/interfaces/index.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';

const refused = 'Failed to join 10.0.0.1: dial tcp 10.0.0.1:8301: connect: connection refused';
const dropped = 'Failed to join 10.0.0.2: dial tcp 10.0.0.2:8301: i/o timeout';
const wrongKey = 'Failed to join 10.0.0.3: No installed keys could decrypt the message';
const texts = { cause: 'Cause.', remedy: 'Remedy.' };

function diagnose(code: ProblemCode, errors: readonly string[]): ProblemReport {
  const problems = new RecordingProblems();
  withJoinDiagnosis(problems, () => errors).raise({ code, ...texts });
  return problems.current[0]!;
}

test('a join that times out points to a firewall', () => {
  expect(diagnose('no_known_server', [refused, dropped])).toMatchObject({
    cause: `Cause. ${dropped}.`,
    remedy: expect.stringMatching(/a firewall blocks its gossip port.* Remedy\.$/),
  });
});

test('a wrong key takes precedence over a timeout', () => {
  expect(diagnose('no_leader', [dropped, wrongKey]).remedy).toContain('belongs to another cluster');
});

test('a refused connection adds nothing, and other problems are unchanged', () => {
  expect(diagnose('no_leader', [refused])).toMatchObject(texts);
  expect(diagnose('disk_failure', [wrongKey])).toMatchObject(texts);
});
