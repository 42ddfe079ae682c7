// Replays recorded ACL commands with the built program against an agent with ACLs and default deny. IDs differ in each
// run, so the IDs from the actual output replace the recorded ones in later commands.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { coordinateCapture, replayedWithAcls } from './cli-acl-captures.ts';
import { type Capture, readCapture } from '../helpers/golden/cli-capture.ts';
import { built, type Outcome, RecordedAgent, recordedOutcome, maskVariableParts } from './recorded-agent.ts';

if (!built) console.log('golden/cli-acl: skipped, dist/portolan.js is not built (npm run build)');

/** The timeout of one command, in ms. The slowest command is `debug`, which records for 10 s. */
const timeoutMs = 30_000;

let agent: RecordedAgent;
/** Maps each recorded ID to the actual ID. */
const actualIds = new Map<string, string>();
const identifiers = /<management token>|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g;

/** Replaces the recorded IDs and their 8-character prefixes in the capture's command line with the actual ones. */
function translated(capture: Capture): Capture {
  const translate = (word: string): string => {
    let result = word;
    for (const [recorded, actual] of actualIds) {
      result = result.replaceAll(recorded, actual);
      if (recorded.includes('-'))
        result = result.replace(new RegExp(`=${recorded.slice(0, 8)}$`), `=${actual.slice(0, 8)}`);
    }
    return result;
  };
  return {
    ...capture,
    argv: capture.argv.map(translate),
    env: Object.fromEntries(Object.entries(capture.env).map(([name, value]) => [name, translate(value ?? '')])),
  };
}

function recordIdMapping(recorded: string, actual: string): void {
  const found = [...actual.matchAll(identifiers)].map(([id]) => id);
  for (const [i, [id]] of [...recorded.matchAll(identifiers)].entries()) {
    if (found[i] !== undefined && !actualIds.has(id)) actualIds.set(id, found[i]);
  }
}

/**
 * Normalizes output for comparison. Tokens are sorted by content instead of by random ID, and padding is collapsed
 * because five-digit ports widen a column.
 */
function comparable(name: string, outcome: Outcome): Outcome {
  if (name === 'members-token-file') return { ...outcome, stdout: outcome.stdout.replaceAll(/ {2,}/g, '  ') };
  if (name !== 'acl-token-list') return outcome;
  return { ...outcome, stdout: outcome.stdout.trimEnd().split('\n\n').toSorted().join('\n\n') };
}

describe.skipIf(!built)('recorded Consul commands with ACLs', () => {
  beforeAll(async () => {
    agent = await RecordedAgent.start({ acl: { enabled: true, default_policy: 'deny', tokens: {} } });
  }, timeoutMs);
  afterAll(() => agent?.stop());

  test.each(replayedWithAcls)(
    'the output of %s matches the recording',
    async (name) => {
      const capture = readCapture(name);
      const { raw, ...outcome } = await agent.runRaw(translated(capture));
      recordIdMapping(capture.stdout.text, raw);
      if (name === 'acl-bootstrap') agent.write({ tokfile: actualIds.get('<management token>')! });
      expect(comparable(name, outcome)).toEqual(comparable(name, recordedOutcome(capture)));
    },
    timeoutMs,
  );

  // The node reports its network coordinate some time after startup, so the test also accepts the error for a missing
  // one.
  test(`${coordinateCapture}: the command prints a round-trip time or reports a missing coordinate`, async () => {
    const capture = readCapture(coordinateCapture);
    const { exit, stdout, stderr } = await agent.run(translated(capture));
    const figures = (text: string): string => maskVariableParts(text).replace(/[\d.]+ ms/, 'N ms');
    if (exit === 0) expect(figures(stdout)).toBe(figures(capture.stdout.text));
    else expect(stderr).toBe('Could not find a coordinate for node "srv-1"\n');
  });
});
