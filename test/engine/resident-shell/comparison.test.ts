// Runs the same awkward commands with an exec and through a resident shell, and compares the results.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { importPrograms } from '../../helpers/engine/images/program-image.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { CheckedContainer, extraProcesses, shellProcess, timeoutMs } from './checked-container.ts';

const sh = (script: string): readonly string[] => ['/bin/sh', '-c', script];

const shellCommands: readonly (readonly string[])[] = [
  ['printf', '[%s]', "it's", '"$HOME" `id` $(id) *', '', 'a\nb\\', ' é\x01\x7f\u0081 ', '!!;#'],
  // The builtin of each shell prints something else than the program.
  ['echo', '--version'],
  sh('echo problem >&2; exit 1'),
  sh(String.raw`printf 'a\0b\377\r\n\036'; exit 255`),
  sh(String.raw`printf '\036%s exited 0\n' "$0"; printf '\036 ended 0\n'; exit 2`),
  ['seq', '200000'],
  sh('cat; id; pwd; umask; ulimit -n; ls /proc/self/fd'),
  ['grep', '^Sig[IB]', '/proc/self/status'],
  sh(String.raw`tr '\0' '\n' </proc/$$/environ | grep -v ^PORTOLAN_EXEC= | sort`),
  sh('kill -INT $$; echo ignored'),
  sh('echo before; kill -9 0'),
  sh('if'),
];
/** Only the engine can report why these do not start. */
const execCommands: readonly (readonly string[])[] = [['cd', '/'], ['/proc/version'], ['/dev/shm/no-interpreter']];

const variables = [
  '--env=TEXT=a\'b\n"c" $d',
  '--env=OLDPWD=/missing',
  '--env=SHLVL=7',
  '--env=ENV=/missing',
  '--env=line=1',
];
const restricted = ['--user=1000:1000', '--read-only', '--cap-drop=ALL', '--workdir=/etc'];

for (const [kind, options] of [
  ['docker-28', {}],
  ['podman-5', { tags: 'release' }],
] as const) {
  describe.skipIf(engineSkipReason({ kind }) !== undefined)(kind, options, () => {
    let docker: TestEngine;

    beforeAll(async () => {
      docker = await startEngine({ kind });
    });
    afterAll(() => docker?.close());

    describe.each([
      { shell: 'busybox', programs: [], flags: restricted, remote: true },
      { shell: 'dash', programs: ['dash', 'env', 'setsid', 'cat'], flags: [...variables, ...restricted], remote: true },
      {
        shell: 'bash',
        programs: ['bash', 'env', 'setsid', 'cat'],
        flags: [...variables, '--env=a.b=c'],
        remote: false,
      },
    ])('$shell', ({ shell, programs, flags, remote }) => {
      let id: string;

      beforeAll(async () => {
        await importPrograms(docker, `acme/${shell}`, { programs: [...programs, '/bin/echo'], shell });
        id = await docker.run(...flags, '--tmpfs=/dev/shm:exec,mode=1777', `acme/${shell}`, 'sleep', '1000000');
        await docker.api.exec(id, sh('cd /dev/shm; echo true >no-interpreter; chmod +x no-interpreter'));
      });

      test('each command has the result of an exec, and only the shell remains', async () => {
        const container = new CheckedContainer(docker, id, { remote });
        await container.residentCommand('true');
        for (const argv of shellCommands) {
          const run = container.command(...argv);
          const first = await run();
          expect(first.by).toBe('exec');
          expect.soft(await run(), argv.join(' ')).toEqual({ ...first, by: 'shell' });
        }
        for (const argv of execCommands) {
          const run = container.command(...argv);
          const first = await run();
          expect.soft(await run(), argv.join(' ')).toMatchObject({ exitCode: first.exitCode, by: 'exec' });
        }
        expect(await extraProcesses(docker, id)).toEqual([shellProcess]);
      });

      test('a hung command delays no other one, and a timeout kills all its processes but not the shell', async () => {
        const container = new CheckedContainer(docker, id, { remote });
        const other = await container.residentCommand('true');
        const script = 'echo begin; [ -e /dev/shm/hang ] || exit 0; setsid sleep 101 & exec env -i /bin/sleep 102';
        const hang = await container.residentCommand(...sh(script));
        await docker.api.exec(id, ['touch', '/dev/shm/hang']);
        const expire = container.client.clock.holdNext(timeoutMs);
        const hanging = hang();
        const sleeping = async (): Promise<number> =>
          (await extraProcesses(docker, id)).filter((line) => /sleep 10\d$/.test(line)).length;
        await waitUntil('both processes', async () => (await sleeping()) === 2);
        expect(await other()).toMatchObject({ exitCode: 0, by: 'exec' });
        expire();
        expect(await hanging).toMatchObject({
          exitCode: null,
          timedOut: true,
          output: 'begin\n',
          ended: { gone: true },
        });
        expect(await sleeping()).toBe(0);
        expect(await other()).toMatchObject({ exitCode: 0, by: 'shell' });
      });
    });
  });
}
