// Follows the README and the first tutorial on a machine that has only Docker. The commands are read from the pages.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { commandBlocks } from '../helpers/manual-blocks.mjs';
import { Machine, Switch } from './production/machine.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { pollCommand } from './support/poll-command.ts';

const timeout = 600_000;
/** The longest wait for an output on a busy machine, in ms. It includes a build of the image. */
const outputMsMax = 300_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

const readPage = (path: string): string => readFileSync(join(repository, path), 'utf8');
const linesOf = (text: string): string[] => text.split('\n').filter((line) => line !== '');
const warningsIn = (log: string): string[] => linesOf(log).filter((line) => /\[(WARN|ERROR)\]/.test(line));

/** Returns the command blocks below a heading. */
function commandsOf(page: string, heading: string): string[] {
  const section = readPage(page).split(`\n## ${heading}\n`)[1]!.split('\n## ')[0]!;
  return commandBlocks(section).map(({ code }) => code.trim());
}

describe.skipIf(skipReason !== undefined)('the first steps on one machine', { timeout }, () => {
  const [start, kill, remove] = commandsOf('README.md', 'Quick start') as [string, string, string];
  let directory: string;
  let lan: Switch;
  let machine: Machine;

  const inClone = (commands: string): Promise<string> => machine.sh(`cd ${repository}\n${commands}`);
  /** The later tests need the agent's container name, so this also runs after a failure. */
  const removeExample = async (): Promise<void> => void (await inClone(remove));
  const rules = (): Promise<string> => machine.sh('nft list ruleset; iptables-save');

  /** Repeats a command until its output is accepted, whatever its exit code. */
  async function waitForOutput(command: string, accept: (output: string) => boolean): Promise<string> {
    let output = '';
    const isAccepted = async (): Promise<boolean> =>
      accept((output = await machine.sh(`{ ${command}\n} 2>&1 || true`)));
    await pollCommand(() => `the expected output of ${command}, not:\n${output}`, isAccepted, outputMsMax);
    return output;
  }

  /** Starts the quick start in the background, as if in the first terminal. Its output goes to the file `terminal`. */
  const inFirstTerminal = (command: string): Promise<string> =>
    machine.sh(`(cd ${repository} && ${command}) >terminal 2>&1 </dev/null &`);

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'portolan-first-steps-'));
    lan = await Switch.create();
    machine = new Machine(lan, { name: 'laptop', address: '10.0.0.11', directory, dockerdArgs: [] });
    await machine.boot();
    const images = join(repository, '.cache/base-images');
    await machine.docker('import', `${images}/node-24-bookworm-slim.tar`, 'node:24-bookworm-slim');
    await machine.docker('import', `${images}/busybox-1.36.tar`, 'busybox:1.36');
    await machine.docker('tag', 'busybox:1.36', 'busybox');
  }, timeout);

  afterAll(async () => {
    await machine?.sh('docker ps -aq | xargs -r docker rm -f').catch(() => undefined);
    await machine?.cutPower();
    await lan?.close();
    rmSync(directory, { recursive: true, force: true });
  }, timeout);

  test('the quick start calls three replicas by name, and no new connection fails when one is killed', async () => {
    onTestFinished(removeExample, timeout);
    const replicasIn = (output: string): string[] => output.match(/(?<=replica )[\da-f]{12}/g) ?? [];
    await inFirstTerminal(linesOf(start).at(-1)!);
    await waitForOutput('cat terminal', (output) => new Set(replicasIn(output)).size === 3);
    expect(await machine.sh('curl -sSf --noproxy "*" http://localhost:8500/ui/')).toContain('<title>');
    expect(await machine.sh('docker exec portolan portolan doctor -metadata=never')).toMatch(/^No problems found\./);

    expect(warningsIn(await machine.sh('cat terminal'))).toEqual([]);

    const [killReplica, callByName] = linesOf(kill);
    await inClone(killReplica!);
    const before = replicasIn(await machine.sh('cat terminal')).length;
    const output = await waitForOutput('cat terminal', (text) => replicasIn(text).length >= before + 10);
    // Only a connection that the killed replica had already accepted may be lost.
    expect(linesOf(output).filter((line) => /wget:/.test(line) && !/error getting response/.test(line))).toEqual([]);
    expect(output.match(/FAILED/g)?.length ?? 0).toBe(output.match(/error getting response/g)?.length ?? 0);
    // The check of the killed replica fails if it runs before Docker has reported the exit.
    const killedReplica = 'Check is now critical: check=service:laptop:demo-shop-1:80';
    expect(warningsIn(output).filter((line) => !line.includes(killedReplica))).toEqual([]);
    expect(await inClone(callByName!)).toMatch(/^replica [\da-f]{12}$/);

    await inClone(remove);
    expect(await machine.docker('ps', '--all', '--quiet')).toBe('');
    expect(await rules()).not.toMatch(/portolan|connlabel|0x0?1000000/);
  });

  test('the quick start says so if the agent cannot load its rules', async () => {
    onTestFinished(removeExample, timeout);
    writeFileSync(join(directory, 'limited.yaml'), 'services: { portolan: { cap_add: !override [SETUID, SETGID] } }');
    await inFirstTerminal(linesOf(start).at(-1)!.replace(' up --build', ` -f ${directory}/limited.yaml up`));
    await waitForOutput('cat terminal', (output) => output.includes('Calls by name do not work on this machine'));
    await waitForOutput('docker exec portolan portolan doctor', (output) => output.includes('NET_ADMIN'));
  });

  test('the tutorial calls the healthy replicas by their short and full names', async () => {
    const tutorial = readPage('docs/tutorial.md');
    await inClone(commandsOf('README.md', 'Run in a container')[0]!);
    await machine.sh(
      'mkdir tutorial; printf %s "$1" >tutorial/compose.yaml',
      /```yaml\n([^]*?)```/.exec(tutorial)![1]!,
    );

    // Each call of `next` returns the next command of the page.
    const commands = commandBlocks(tutorial).flatMap(({ code }) => linesOf(code));
    const next = (): string => `cd tutorial && ${commands.shift()}`;
    const replicas = (count: number) => (output: string) =>
      linesOf(output).length === count && linesOf(output).every((line) => /^[\da-f]{12}$/.test(line));

    await waitForOutput(next(), (output) => output.startsWith('No problems found'));
    await machine.sh(next());
    await machine.sh(next());
    expect((await machine.sh(next())).match(/tutorial-api-\d.*passing/g)).toHaveLength(2);
    await waitForOutput(next(), replicas(2));
    expect(await machine.sh(next())).toSatisfy(replicas(1));
    expect(JSON.parse(await machine.sh(next()))).toHaveLength(2);

    await machine.sh(next());
    expect(await waitForOutput(next(), replicas(1))).toBe(await machine.docker('exec', 'tutorial-api-2', 'hostname'));
    await waitForOutput(next(), (output) => output.includes('404 Not Found'));

    for (let step = 0; step < 3; step++) await machine.sh(next());
    await waitForOutput(next(), replicas(3));
    await machine.sh(next());
    expect(commands).toEqual([]);
  });

  test("uninstalling the README's agent leaves no rule, volume or image", async () => {
    expect(await rules()).toContain('portolan');
    await machine.sh(commandsOf('docs/installation.md', 'Uninstall')[0]!);
    expect(await rules()).not.toMatch(/portolan|connlabel|0x0?1000000/);
    expect(await machine.sh('docker ps -a; docker volume ls; docker images')).not.toContain('portolan');
  });
});
