// Runs the steps that read a real Git checkout.
import { describe, expect, test } from 'vitest';
import { runFunctions } from './script-functions.ts';

const run = (script: string): string[] =>
  runFunctions(`require_mounted_path() { :; }; is_printed_line() { :; }
    commit() { git add -A; git -c user.name=Test -c user.email=test@example.org commit -qm Change; }
    mkdir first; cd first; git init -q 2>/dev/null; touch compose.yaml; first_file=compose.yaml
    ${script}`).filter(Boolean);

test.each([
  [':', 'absent directory none 755'],
  ['mkdir -p p/logs; echo "*" >p/logs/.gitignore; touch p/.gitkeep; commit', 'empty directory none 755'],
  ['touch p', 'empty file none 644'],
  ['mkdir -p p/inner; echo x >p/inner/row', 'empty directory none 755'],
  ['echo x >p; commit; echo y >p', 'tracked file in-git 644'],
  ['mkdir -p p/inner; echo x >p/conf; commit; touch p/inner/row p/.DS_Store', 'tracked directory in-git 755'],
  ['mkdir p; touch p/.gitkeep; echo row >.gitignore; commit; touch p/row', 'untracked directory none 755'],
  ['mkdir p; echo x >p/conf; commit; touch p/row', 'untracked directory in-git 755'],
  ['mkdir -p p/db; echo x >p/conf; commit; git init -q p/db 2>/dev/null', 'untracked directory in-git 755'],
  ['mkdir q; touch q/row; ln -s q p; git add p', 'untracked directory none 755'],
  ['echo x >q; ln -s q p; git add p', 'untracked file none 644'],
  ['echo x >p; rm -rf .git', 'unversioned file none 644'],
])('after "%s", the path is %s', (change, result) => {
  const owner = result.startsWith('absent') ? '0 0' : `${process.getuid!()} ${process.getgid!()}`;
  expect(run(`${change}; step_inspect_path - 0 "$PWD/p" inner`)).toEqual([`### path 0 ${result} ${owner}`]);
});

describe.runIf(process.platform === 'linux').each(['002', '027', '077'])('a checkout with the umask %s', (umask) => {
  const site =
    'mkdir -p site/bin/uploads; echo z >site/bin/uploads/form; echo x >site/page; echo y >site/bin/run; chmod +x site/bin/run; commit';
  const clone = `(umask ${umask}; git clone -q . ../second); cd ../second`;

  test('sends the same copy, without the data within it', () => {
    const [digest, variant, , received] = run(`${site}; choose_file_programs; digest=$(digest_of site); echo $digest
      ${clone}; mkdir site/uploads ../host; touch site/uploads/row
      step_describe_file - 0 "$PWD/site" 1 20 uploads | cut -d ' ' -f 7
      run_file_helper() { sh -c "\${6//\\/files/$scratch/host}" "\${@:7}"; }
      step_copy_file a image /files/shop $digest "$PWD/site" uploads; digest_of ../host/shop/$digest`);
    expect([variant, received]).toEqual([digest, digest]);
  });

  test('is built with the modes of Git, and keeps those of an untracked key', () => {
    const lines = run(`echo modules >.dockerignore; ${site}; ${clone}; mkdir modules; install -m 600 /dev/null key
      step_normalize_context - web "$PWD"; cd $(grep -o '/[^ ]*' ../contexts.yaml); stat -c '%a %n' * site/page site/bin/run`);
    expect(lines).toEqual(['644 compose.yaml', '600 key', '755 site', '644 site/page', '755 site/bin/run']);
  });

  test.each([
    ['the image that a store runs', 'true', 'running', 'original'],
    ['another image', 'true', 'other', 'copy'],
    ['an error', 'false', 'running', 'copy'],
  ])('is built as it is only if it gives the running image (it gives %s)', (_, build, id, context) => {
    const lines = run(`${site}; ${clone}; reachable=(a); say() { :; }; compose_on() { ${build}; }; on() { echo ${id}; }
      step_normalize_context - db "$PWD" a shop-db running; [ -e ../contexts.yaml ] && echo copy || echo original`);
    expect(lines).toEqual([context]);
  });
});

test('new data gets the tracked files and their directories, without placeholders and omitted parts', () => {
  const script = `git init -q . 2>/dev/null; mkdir -p p/logs p/inner 'p/a b'
    touch p/logs/.gitkeep p/inner/row 'p/a b/-c' p/deleted; git add p; rm p/deleted; touch p/local
    print_tracked_archive "$PWD/p" inner >archive; tar -tf archive`;
  expect(runFunctions(script)).toEqual(['./', './a b/', './a b/-c', './logs/']);
});

describe("the Finder's files", () => {
  const site = `project=shop; mkdir -p 'site/a [b]'; echo x >site/page; commit; choose_file_programs
    digest() { step_describe_file - 0 "$PWD/site" 1 20 | cut -d ' ' -f 4; }
    browse() { echo "$1" | tee site/.DS_Store >'site/a [b]/.DS_Store'; }
    run_file_helper() { cat >../archive; }
    copied() { step_copy_file a image /files/shop "$(digest)" "$PWD/site" >/dev/null; tar -tf ../archive | LC_ALL=C sort; }`;

  test('change no digest, and are not copied', () => {
    const [digest, ...rest] = run(`${site}; digest; browse 1; digest; browse 2; digest; copied`);
    expect(rest).toEqual([digest, digest, './', './a [b]/', './page']);
  });

  test('do not count for the size of a copy', () => {
    expect(run(`${site}; browse 1; step_describe_file - 0 "$PWD/site" 1 20 | cut -d ' ' -f 5`)).toEqual(['2']);
  });

  test('stay in a copy of version 0.6.0 while it matches, also for a further host', () => {
    const [clean, deployed, ...rest] = run(`${site}; digest; browse 1; digest_of site
      report=/var/lib/docker/portolan-files/shop/$(digest_of site)
      digest; copied | grep -c DS_Store; browse 2; digest`);
    expect(deployed).not.toBe(clean);
    expect(rest).toEqual([deployed, '2', clean]);
  });

  test.each([':', 'rm -rf .git'])('are not part of a build after "%s"', (change) => {
    const lines = run(`${site}; browse 1; ${change}; step_normalize_context - web "$PWD/site"; cat site/.DS_Store
      cd $(grep -o '/[^ ]*' ../contexts.yaml); find . | LC_ALL=C sort`);
    expect(lines).toEqual(['1', '.', './a [b]', './page']);
  });

  test('cause no copy of a context that ignores them', () => {
    const script = `${site}; browse 1; echo '**/.DS_Store' >.dockerignore; step_normalize_context - web "$PWD"; ls ..`;
    expect(run(script)).toEqual(['first']);
  });
});

describe('a checkout whose modes Git ignores', () => {
  const checkout = 'mkdir site; echo x >site/run; commit; git config core.fileMode false';
  const [directory, file] = ['site', 'site/run'].map((path) => `step_describe_file - 0 "$PWD/${path}" 1 20`);
  const build = 'step_normalize_context - web "$PWD"';
  const warningsOf = (script: string): string[] => run(script).filter((line) => !line.startsWith('###'));

  test.each([directory, file, build, `${directory}; ${file}; ${build}`])('gets one warning from %s', (steps) => {
    const warnings = warningsOf(`${checkout}; chmod -R 777 .; ${steps}`);
    expect(warnings).toEqual([expect.stringContaining("differ from Git's, as on a Windows drive")]);
  });

  test('gets no warning while the modes agree', () => {
    expect(warningsOf(`${checkout}; ${directory}; ${build}`)).toEqual([]);
  });

  test('is built with its executable bits', () => {
    const lines = run(`${checkout}; chmod -R 777 .; ${build}; ls -l ../context-*/site/run`);
    expect(lines.at(-1)).toMatch(/^-rwxr-xr-x/);
  });
});

test.each(['step_inspect_path - 0 "$PWD/compose.yaml"', 'step_normalize_context - web "$PWD"'])(
  "%s warns once of another user's checkout",
  (step) => {
    const lines = run(`commit; export GIT_TEST_ASSUME_DIFFERENT_OWNER=1; ${step}; ${step}`);
    expect(lines.filter((line) => line.includes('another user owns its checkout'))).toHaveLength(1);
  },
);
