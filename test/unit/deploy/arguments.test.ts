import { expect, test } from 'vitest';
import { runFunctions } from './script-functions.ts';

test.each([
  [
    'exec -it -e A=b --user=me -p shop db psql -h x --file=a',
    'db psql -h x --file=a|-e A=b --user me|-p shop|-strict|',
  ],
  ['exec db -- sh -- x', 'db sh -- x|||-strict|'],
  ['run --rm --strict --pull never web', 'web|||-pull=never -strict|'],
  ['logs web -f --file a.yaml -n 5 db', 'web db|-n 5|-f a.yaml||1'],
  ['logs -fn1', '|-n 1|||1'],
  ['deployment --strict a.yaml --no-strict', 'a.yaml||||'],
  ['ps --dry-run', 'unknown option --dry-run. See: help'],
  ['logs --tail', '--tail needs a value'],
])('"%s" is read as "%s"', (line, expected) => {
  const script = `command=$1; shift; parse_arguments "$@"
    echo "\${operands[*]-}|\${docker_options[*]-}|\${compose_options[*]-}|\${plan_options[*]-}|$follows"`;
  expect(runFunctions(script, ...line.split(' '))).toEqual([expected]);
});

test.each(['sh', 'bash'])('a remote command passes any text through the login shell %s', (shell) => {
  const words = ['', "it's", '"$HOME" `id` & !!', String.raw`\c \0047 \\ %s`, 'two\nlines\n', '*', '~', 'é'];
  const output = runFunctions(`${shell} -c "$(remote_command 'printf "<%s>" "$@"' "$@")"`, ...words);
  expect(output.join('\n')).toBe(words.map((word) => `<${word}>`).join(''));
});
