import { expect, test } from 'vitest';
import { runFunctions } from './script-functions.ts';

/** Imitates Bash 3.2, whose `printf -v` assigns its previous result if there is no output. */
const prelude = `printf() {
    builtin printf "$@"
    [ "$1" = -v ] || return 0
    if [ -n "\${!2:-}" ]; then previous=\${!2}; elif [ -n "\${previous:-}" ]; then eval "$2=\\$previous"; else unset "$2"; fi
  }
  require_permitted_step() { :; }
  step_show() { printf '[%s]' "$@"; echo; }
  reachable=(a)`;

test('an empty word of a step stays empty', () => {
  expect(runFunctions(`${prelude}; run_steps "$1"`, String.raw`show a \c .b\x20c \c`)).toEqual(['[a][][.b c][]']);
});

test('a host can have no steps', () => {
  expect(runFunctions(`${prelude}; run_steps_by_host ''; echo done`)).toEqual(['done']);
});
