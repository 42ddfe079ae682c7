import { expect, test } from 'vitest';
import { run } from '../../helpers/components/cli.ts';

test("hides the secrets in a container's output, and keeps the rest", async () => {
  const lines = [
    ['cannot connect to postgres://app:hunter2@db/shop', 'cannot connect to postgres://app:<hidden>@db/shop'],
    ['{"level":"error","password":"hunter2"}', '{"level":"error","password":"<hidden>"}'],
    ['API_TOKEN="hunter2', 'API_TOKEN=<hidden>'],
    ['', ''],
    ['nginx: [emerg] unknown directive "nonsense"', 'nginx: [emerg] unknown directive "nonsense"'],
    ['ERROR:  syntax error at or near "x"', 'ERROR:  syntax error at or near "x"'],
  ];
  const column = (index: number): string => lines.map((line) => `${line[index]}\n`).join('');
  expect(await run(['deployment-redact'], { stdin: column(0) })).toMatchObject({ stdout: column(1), stderr: '' });
});
