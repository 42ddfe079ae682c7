import { describe, expect, test } from 'vitest';
import { PipePool } from '../../../src/platform/pipe-pool.ts';
import { SystemProcessRunner } from '../../../src/platform/process-runner.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';

const clock = new SystemClock();
const limits = { timeoutMs: 20_000, outputBytesMax: 4096 };
const sharedRunner = new SystemProcessRunner({ clock });

async function outputOf(script: string, input?: string, runner = sharedRunner): Promise<string> {
  const result = await runner.run(['sh', '-ec', script], {
    ...limits,
    ...(input !== undefined && { input: Buffer.from(input) }),
  });
  expect(result).toMatchObject({ exitCode: 0, timedOut: false });
  return Buffer.from(result.output).toString();
}

describe.runIf(process.platform === 'linux')('with pipes', () => {
  test('a program can open its standard streams, and is a direct child', async () => {
    const script = 'cat /dev/stdin >/dev/stderr; echo $PPID >/dev/stdout; cat /dev/stdin; echo end >&2';
    expect(await outputOf(script, 'in\n')).toBe(`in\n${process.pid}\nend\n`);
  });

  test('input and output may exceed the size of a pipe, and the input may stay unread', async () => {
    const input = `${'x'.repeat(2_000_000)}end`;
    expect(await outputOf('cat', input)).toBe(input.slice(-limits.outputBytesMax));
    expect(await outputOf('echo done', input)).toBe('done\n');
  });

  test('a background process gets the whole input after the program has exited', async () => {
    const script = 'exec 3<&0; (while kill -0 $$ 2>/dev/null; do sleep 0.01; done; wc -c <&3) &';
    expect(await outputOf(script, 'x'.repeat(120_000))).toBe('120000\n');
  });

  test('concurrent programs get their own input and output', { tags: 'ci' }, async () => {
    const inputs = Array.from({ length: 20 }, (_, index) => `input ${index}`);
    expect(await Promise.all(inputs.map((input) => outputOf('cat /dev/stdin', input)))).toEqual(inputs);
  });

  test(
    'a pipe is reused after its output has ended, but not while a process can write to it',
    { tags: 'ci' },
    async () => {
      const identify = 'readlink /proc/self/fd/1';
      const pipe = await outputOf(identify);
      expect(await outputOf(identify)).toBe(pipe);
      const abort = new AbortController();
      // The detached writer survives the abort, and ends with SIGPIPE.
      const writer = 'setsid sh -c "while echo stale; do sleep 0.1; done" & wait';
      const run = sharedRunner.run(['sh', '-c', writer], {
        ...limits,
        signal: abort.signal,
        onOutput: () => abort.abort(),
      });
      await expect(run).rejects.toThrow('aborted');
      const later = await Promise.all([outputOf(identify), outputOf(identify)]);
      expect(later.join('')).toMatch(/^(?:pipe:\S+\n){2}$/);
      expect(later).not.toContain(pipe);
    },
  );
});

test.each(['/nonexistent', '/bin/false', '/bin/echo'])('programs run although %s creates no pipes', async (shell) => {
  const runner = new SystemProcessRunner({ clock, pipes: new PipePool(shell) });
  expect(await outputOf('cat >&2', 'in', runner)).toBe('in');
});
