// Gives awkward names to the views that print commands, and reads those with Bash and the programs' parsers.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { drainReason } from '../../../src/base/model/index.ts';
import { findFailingServices } from '../../../src/cli/diagnosis/index.ts';
import { listContainerRules } from '../../../src/cli/diagnosis/steps/progress-findings.ts';
import { containerPage, glyphsFor, hostOf, hostPage, type Line, toAnsi } from '../../../src/cli/host-view/index.ts';
import { drawScreen, handleKey, initialState } from '../../../src/cli/top/index.ts';
import { remedyOfFault } from '../../../src/views/findings/fault-findings.ts';
import {
  absenceFindings,
  findingsOf,
  registrationStep,
  type Remedy,
  revokedHostFinding,
} from '../../../src/views/index.ts';
import { awkwardNames, meaningOf, ordinaryName, withName, wordsInShell } from '../../helpers/printed-commands.ts';
import { sizeOf } from '../../helpers/settings.ts';
import { diagnose, exit, instance, reported } from './diagnosis/scene.ts';
import { now, type SampleContainer, sampleResponses } from './host-sample.ts';

const renderOptions = { glyphs: glyphsFor({}), width: Infinity, nowMs: now };
const critical = { Status: 'critical', Output: 'refused' } as const;
const unpublished = [
  { port: '80/tcp', reason: 'not published', hint: '', set: [{ what: 'port', name: '80/tcp' }], meant: false },
] as const;

const hostWith = (container: SampleContainer) => hostOf(sampleResponses([container]), 'http://127.0.0.1:8500');
const failingHost = (name: string) => hostWith({ name, services: [{ name, check: critical }] });
const stepsOf = (remedies: readonly Remedy[]): string[] => remedies.flatMap(({ step }) => step?.command ?? []);

function commandsIn(lines: readonly Line[] = []): string[] {
  const parts = lines.flatMap((line) => toAnsi(line, false).split(/ {6}(?=Details: |Query: )/));
  return parts.flatMap((part) => /^(?:[A-Z][a-z ]+: )?((?:portolan|docker|dig|curl) .*)/.exec(part)?.[1] ?? []);
}

function reportWith(fields: object) {
  return { node: 'h2', status: 'alive', containers: [], exits: [], changes: [], problems: [], ...fields } as never;
}

function findingCommands(name: string, check: object): string[] {
  const containers = [reported(name, { services: [{ id: `h2:${name}-1:80`, name }] })];
  return stepsOf(findingsOf([instance(name, { check }) as never], [reportWith({ containers })], now));
}

const maintenance = (Notes: string) => ({ ...critical, CheckID: '_service_maintenance:web', Notes });

/** Each view, with the commands that it prints for an ordinary name. */
const views: readonly (readonly [string, (name: string) => string[] | Promise<string[]>, readonly string[]])[] = [
  [
    'ps',
    (name) => commandsIn(hostPage(failingHost(name), renderOptions, { '-http-addr': 'agent:8500' })),
    [
      'portolan doctor -http-addr=agent:8500 ordinary',
      'portolan ps -http-addr=agent:8500 ordinary',
      'dig @127.0.0.1 -p 8600 ordinary.service.consul SRV',
    ],
  ],
  [
    'ps for a service',
    (name) => commandsIn(containerPage(failingHost(name), name, renderOptions)),
    ['dig @127.0.0.1 -p 8600 ordinary.service.consul SRV', "curl '127.0.0.1:8500/v1/health/service/ordinary?passing'"],
  ],
  [
    'ps for a stopped container',
    (name) => commandsIn(containerPage(hostWith({ name, ageMs: Infinity }), name, renderOptions)),
    ['docker logs --tail 20 ordinary'],
  ],
  [
    'ps for a Compose service',
    (name) => commandsIn(containerPage(hostWith({ name, compose: true, skipped: unpublished }), name, renderOptions)),
    ['docker compose up -d ordinary'],
  ],
  [
    'the details in top',
    (name) => {
      const { state } = handleKey(initialState(failingHost(name)), 'enter');
      return commandsIn(drawScreen(state, { ...renderOptions, columns: 400, rows: 40 }));
    },
    ['dig @127.0.0.1 -p 8600 ordinary.service.consul SRV', "curl '127.0.0.1:8500/v1/health/service/ordinary?passing'"],
  ],
  [
    'the clipboard of top',
    (name) =>
      ['d', 'c'].flatMap((key) => {
        const { action } = handleKey(initialState(failingHost(name)), key);
        return action?.what === 'copy' ? action.text : [];
      }),
    ['dig @127.0.0.1 -p 8600 ordinary.service.consul SRV', "curl '127.0.0.1:8500/v1/health/service/ordinary?passing'"],
  ],
  ['doctor', (name) => stepsOf(findFailingServices(failingHost(name), now).failures), ['portolan doctor ordinary']],
  [
    'doctor for a container on another host',
    async (name) => {
      const report = { exits: [{ ...exit(name, 'crashed', 1), container: 'web-1', services: [name, 'web'] }] };
      const { output } = await diagnose('web', { instances: [], report });
      return Array.from(output.matchAll(/run on h2: (.*)/g), ([, command]) => command!);
    },
    ['portolan doctor ordinary -show-logs'],
  ],
  [
    "doctor for a container's firewall",
    (name) => [listContainerRules(name)],
    [
      `nsenter -n -t "$(docker inspect -f '{{.State.Pid}}' ordinary)" sh -c 'iptables-save -c; nft list ruleset; ip address; ip route; ip rule; tc qdisc'`,
    ],
  ],
  ['the finding of a failing check', (name) => findingCommands(name, critical), ['docker logs --tail 50 ordinary']],
  [
    'the finding of a drained instance',
    (name) => findingCommands(name, maintenance(drainReason(0))),
    ['portolan drain -undo ordinary'],
  ],
  [
    'the finding of an instance in maintenance',
    (name) => findingCommands(name, maintenance('')),
    ['portolan maint -disable -service=h2:ordinary-1:80'],
  ],
  [
    'the finding of a container with another service name',
    (name) => {
      const containers = [reported('web', { services: [{ id: 'a', name }] })];
      return stepsOf(absenceFindings('web', [reportWith({ containers })], [], now));
    },
    ['portolan doctor ordinary'],
  ],
  [
    'the findings of a deployed container',
    (name) =>
      stepsOf(
        (['unhealthy', 'killed', 'process-limit', 'paused'] as const).map((fault) => remedyOfFault('h2', name, fault)),
      ),
    [
      "docker logs --tail 50 ordinary; docker inspect --format '{{json .State.Health.Log}}' ordinary",
      'docker start ordinary',
      'docker top ordinary',
      'docker unpause ordinary',
    ],
  ],
  ['the step to a registration', (name) => [registrationStep(name).command], ['portolan ps ordinary']],
  [
    'the finding of a revoked host',
    (name) => stepsOf([revokedHostFinding(name)]),
    ['portolan force-leave -prune ordinary'],
  ],
];

/** A name that is no DNS label gets no `dig` command, and `ps` then prints `curl` instead. */
const withoutQueries = (command: string): boolean => !/^(?:dig|curl) /.test(command);

describe.each(views)('the commands of %s', (title, commandsFor, ordinary) => {
  test('have no quotes or markers that an ordinary name does not need', async () => {
    expect(await commandsFor(ordinaryName)).toEqual(ordinary);
  });

  test('mean the same with an awkward name', { tags: 'ci' }, async () => {
    const names = await awkwardNames(sizeOf({ quick: 25, soak: 2_000 }));
    const printed = await Promise.all(names.map(async (name) => await commandsFor(name)));
    expect(printed.flat().filter((command) => /[\p{Cc}\p{Cf}]/u.test(command))).toEqual([]);
    const calls = wordsInShell([...ordinary, ...printed.flat()]);
    const meanings = await Promise.all(calls.map((each) => Promise.all(each.map(meaningOf))));
    const expected = meanings.splice(0, ordinary.length);
    for (const [index, name] of names.entries()) {
      const commands = printed[index]!;
      const actual = meanings.splice(0, commands.length);
      const isCompared = (command: string): boolean =>
        /^[\w-]+$/.test(name) || (title === 'ps' ? withoutQueries(command) : !command.startsWith('dig '));
      const compared = (all: readonly unknown[], texts: readonly string[]) =>
        all.filter((_, at) => isCompared(texts[at]!));
      expect(compared(actual, commands), commands.join('\n')).toEqual(withName(compared(expected, ordinary), name));
    }
  });
});

test.each(['-http-addr=127.0.0.1:1', 'host=db', 'a b'])('doctor examines the local service %j', async (name) => {
  const api = { 'agent/services': { a: { ID: 'a', Service: name } } };
  const { verdict } = await diagnose(name, { api });
  expect(verdict).toContain(` to ${name} `);
});

test('no view puts a value into a command without commandLine', () => {
  const source = join(import.meta.dirname, '../../../src');
  const folders = /^(?:views|ui|cli\/(?:diagnosis|top|host-view|cluster-view))\/.*\.tsx?$/;
  const interpolation =
    /(?<!commandLine\()[`" ](?:portolan|consul|docker|podman|dig|curl|ssh)(?: -*[a-z\d-]+){1,3}[ =]\$\{/;
  const lines = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => folders.test(file))
    .flatMap((file) => readFileSync(join(source, file), 'utf8').split('\n'));
  expect(lines.filter((line) => interpolation.test(line))).toEqual([]);
});
