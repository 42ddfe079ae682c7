// Tests the rendering and key handling of `top` without a terminal.
import { describe, expect, test } from 'vitest';
import { hostOf, glyphsFor, toAnsi } from '../../../src/cli/host-view/index.ts';
import {
  drawScreen,
  initialState,
  parseKeys,
  ScreenDiffer,
  handleKey,
  clampScroll,
  type TopState,
  withCluster,
  withHost,
} from '../../../src/cli/top/index.ts';
import type { HealthCheck, Member } from '../../../src/base/model/index.ts';
import { now, type SampleContainer, sampleResponses, sampleContainers, sampleEvents } from './host-sample.ts';

const hostWith = (containers: readonly SampleContainer[]) =>
  hostOf(sampleResponses(containers, { events: sampleEvents }), 'http://127.0.0.1:8500');
const host = hostWith(sampleContainers);
const narrow = { columns: 80, rows: 24, glyphs: glyphsFor({ LANG: 'C.UTF-8' }), nowMs: now };

const render = (state: TopState, options = narrow): string =>
  drawScreen(state, options)
    .map((line) => `${toAnsi(line, false)}\n`)
    .join('');
/** Returns the state after these keys and the action of the last one. */
function pressKeys(state: TopState, ...keys: readonly string[]): ReturnType<typeof handleKey> {
  return keys.reduce((before: ReturnType<typeof handleKey>, key) => handleKey(before.state, key), { state });
}
const after = (...keys: readonly string[]): TopState => pressKeys(initialState(host), ...keys).state;

describe('the screen', () => {
  test("the screen shows the agent's problems below the header", () => {
    const problem = { code: 'no_leader', severity: 'critical', title: 'No cluster leader', subject: '' } as const;
    const problems = [{ ...problem, cause: 'No quorum.', remedy: '', since: '' }];
    const lines = render(initialState({ ...host, problems })).split('\n');
    expect(lines.slice(1, 3)).toEqual([
      '! No cluster leader. No quorum.',
      'Run "portolan doctor" for details and fixes.',
    ]);
    expect(lines).toHaveLength(narrow.rows + 1);
  });

  test('the screen shows the list with the details of the selected row below it', () => {
    expect(`\n${render(initialState(host))}`).toBe(`
host-1   2 containers failing; others: 1 passing, 2 no check      live  14:45:40

  CONTAINER  PORT │  SERVICE   ADDRESS          HEALTH
> shop       80   (◆ web       192.0.2.10:8080  critical 4 min
                  │            503 Service Unavailable
  worker     9000 │  not registered: port 9000/tcp is not published on the host
  mailer     25   (● mailer    192.0.2.10:2525  passing 38 s
  edge       80   (○ edge-80   192.0.2.10:80    no check
             443  (○ edge-443  192.0.2.10:443   no check
                  │  ignored: debug
──────────────────┴─────────────────────────────────────────────────────────────
web is critical since 14:41:34, 4 min
  HTTP GET http://192.0.2.10:8080/health: 503 Service Unavailable Output: no
  database
  for user "web"
  14 s earlier: db started from postgres:16
  name     web         label SERVICE_NAME
  address  192.0.2.10  advertised address (interface eth0); override with
                       SERVICE_IP
dig @127.0.0.1 -p 8600 web.service.consul SRV
curl '127.0.0.1:8500/v1/health/service/web?passing'


j/k move  enter details  l events  d dig  c curl  / filter  ? help  q quit
`);
  });

  test('the screen shows the details beside the list in a terminal that is at least 140 characters wide', () => {
    expect(`\n${render(after('j'), { ...narrow, columns: 140, rows: 14 })}`).toBe(`
host-1   2 containers are failing. 1 instance is passing and 2 have no check.                                                 live  14:45:40
──────────────────┬──────────────────────────────────────────────────────────────┬──────────────────────────────────────────────────────────
  CONTAINER  PORT │  SERVICE   ADDRESS          HEALTH                           │ worker is not registered: port 9000/tcp is not published
  shop       80   (◆ web       192.0.2.10:8080  critical 4 min                   │ on the host.
                  │            503 Service Unavailable                           │
> worker     9000 │  not registered: port 9000/tcp is not published on the host  │ In the Compose file, this setting publishes the port on
  mailer     25   (● mailer    192.0.2.10:2525  passing 38 s                     │ this host:
  edge       80   (○ edge-80   192.0.2.10:80    no check                         │
             443  (○ edge-443  192.0.2.10:443   no check                         │   services:
                  │  ignored: debug                                              │     worker:
                  │                                                              │       ports: ["9000:9000"]
                  │                                                              │
                  │                                                              │ … 4 more lines (press enter)
j/k move   enter details   l events   d copy dig   c copy curl   e copy Compose snippet   s services   n nodes   / filter   ? help   q quit
`);
  });

  test.each([
    [80, 24],
    [140, 24],
    [300, 60],
    [139, 9],
    [20, 5],
    [1, 1],
  ])('the screen fits exactly into %i columns and %i rows in every state', (columns, rows) => {
    const many = Array.from({ length: 200 }, (_, index) => ({
      ...sampleContainers[index % 4]!,
      name: `name-${index}`,
    }));
    for (const state of [host, hostWith(many), hostWith([])].map(initialState)) {
      for (const keys of [[], ['l'], ['?'], ['enter'], ['l', 'enter'], ['/', 'x'], ['end'], ['d']]) {
        const lines = drawScreen(pressKeys(state, ...keys).state, { ...narrow, columns, rows }).map((line) =>
          toAnsi(line, false),
        );
        expect(lines).toHaveLength(rows);
        expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(columns);
      }
    }
  });

  test('the screen keeps the selected row visible in a long list', () => {
    const many = hostWith(
      Array.from({ length: 200 }, (_, index) => ({ name: `name-${index}`, services: [{ name: `s-${index}` }] })),
    );
    for (const keys of [['end'], ['page down', 'page down'], ['end', 'k', 'k', 'k'], ['end', 'home']]) {
      expect(render(pressKeys(initialState(many), ...keys).state)).toMatch(/^> +name-\d+/m);
    }
  });

  test('the screen shows the time of the disconnection from the agent and keeps the last data', () => {
    const lost = { ...initialState(host), failure: { sinceMs: now - 5_000, isDenied: false } };
    expect(render(lost)).toContain('Disconnected since 14:45:35\n');
    expect(render(lost)).toContain('(◆ web ');
    expect(render(withHost(lost, host))).toContain('live  14:45:40\n');
  });

  test('the screen reports an unreachable Docker engine', () => {
    const engineDown = {
      ...hostWith([]),
      engineErrors: ['Cannot reach the Docker daemon at unix:///run/docker.sock: connect ENOENT'],
    };
    expect(render(initialState(engineDown))).toMatch(
      /^host-1 +the containers are unknown.*\nCannot reach the Docker daemon at unix:.* ENOENT\n/,
    );
    expect(render(initialState(engineDown))).not.toContain('docker run');
  });

  test('the screen suggests a first container when there is none', () => {
    expect(render(initialState(hostWith([])))).toContain('docker run -d --name hello -p 8080:80 nginx');
  });
});

describe('keys', () => {
  test('the selection follows its row when an update moves it', () => {
    const state = after('j', 'j', 'j');
    expect(state.selected).toBe('edge');
    const healthy = sampleContainers.filter(({ name }) => name !== 'shop');
    expect(withHost(state, hostWith(healthy)).selected).toBe('edge');
    const without = withHost(state, hostWith(sampleContainers.filter(({ name }) => name !== 'edge')));
    expect(without.selected).toBe('mailer');
  });

  test('Enter opens the details full screen, where j and k scroll within the content', () => {
    const small = { ...narrow, rows: 8 };
    let { state } = pressKeys(initialState(host), 'enter');
    expect(render(state, small)).toMatch(/^host-1.*\n\nweb is critical since/);
    for (let times = 0; times < 99; times++) state = clampScroll(handleKey(state, 'j').state, small);
    expect(render(state, small)).toContain("\ncurl '127.0.0.1:8500/v1/health/service/web?passing'\nj/k scroll");
    state = clampScroll(handleKey(state, 'k').state, small);
    expect(render(state, small)).toContain('\ndig @127.0.0.1 -p 8600 web.service.consul SRV\nj/k scroll');
    expect(render(handleKey(state, 'enter').state)).toContain('CONTAINER');
  });

  test('the l key shows the events, newest first', () => {
    expect(render(after('l'))).toContain(`
14:41:34  shop  web changed from passing to critical
14:41:20    db  started from postgres:16
`);
    expect(render(after('l', 'l'))).toContain('web is critical since');
  });

  test('the / key filters the rows, and Esc clears the filter', () => {
    const found = after('/', ...Array.from('public 443'));
    expect(render(found)).toContain('> edge       443  (○ edge-443');
    expect(render(found)).not.toMatch(/edge-80|ignored:/);
    expect(render(found)).toContain('\n/public 443_   enter apply   esc clear\n');
    expect(render(pressKeys(found, 'enter').state)).toContain('/public 443  1 of 5, esc to clear');
    expect(render(pressKeys(found, 'enter', 'esc').state)).toContain('edge-80');
    expect(after('/', 'a', '\u001b', 'up', 'backspace', 'b').filter).toBe('b');
    expect(pressKeys(found, 'q').action).toBeUndefined();
  });

  test.each([
    ['d', [], 'dig @127.0.0.1 -p 8600 web.service.consul SRV'],
    ['c', [], "curl '127.0.0.1:8500/v1/health/service/web?passing'"],
    ['e', ['j'], 'services:\n  worker:\n    ports: ["9000:9000"]'],
    ['e', ['j', 'j'], '--label SERVICE_NAME=mailer'],
  ])('the %s key copies the expected text after the keys %j', (key, before, text) => {
    const { state, action } = pressKeys(initialState(host), ...before, key);
    expect(action).toEqual({ what: 'copy', text });
    expect(render(state)).toContain(`\nCopied: ${text.replaceAll(/\n */g, ' ')}\n`);
    expect(render(handleKey(state, 'x').state)).not.toContain('Copied');
  });

  test('an unregistered row has no query to copy', () => {
    const { state, action } = pressKeys(initialState(host), 'j', 'd');
    expect(action).toBeUndefined();
    expect(render(state)).toContain('\nThis row is not a registered service, so it has no query to copy\n');
  });

  test('q quits, and Ctrl-C also quits while a filter is being typed', () => {
    expect(pressKeys(initialState(host), 'q').action).toEqual({ what: 'quit' });
    expect(pressKeys(initialState(host), '/', 'interrupt').action).toEqual({ what: 'quit' });
  });

  test('terminal input is decoded into key names', () => {
    expect(parseKeys('j\u001b[A\u001bOB\u001b[6~\r\u001b\u0003é\u007f')).toEqual([
      'j',
      'up',
      'down',
      'page down',
      'enter',
      'esc',
      'interrupt',
      'é',
      'backspace',
    ]);
    // Unknown sequences, such as Ctrl-Right, are dropped.
    expect(parseKeys('\u001b[1;5Cq')).toEqual(['q']);
  });
});

describe('the cluster lists', () => {
  const healthyCounts = { Critical: 0, Warning: 0 };
  const service = { ...healthyCounts, Instances: 1, Nodes: 1, Tags: [], Unchecked: 0 };
  const node = { ...healthyCounts, Instances: 3, Services: ['git', 'web'], ServiceCount: 2 };
  const member = (Name: string, tags: Member['Tags']): Member =>
    ({ Name, Status: 1, Tags: { role: 'node', build: '1.8.7:portolan', ...tags } as Member['Tags'] }) as Member;
  const failing = { CheckID: 'c', Node: 'host-2', ServiceID: 'web', ServiceName: 'web', Status: 'critical', Notes: '' };
  const cluster = {
    services: [
      { ...service, Name: 'git', Unchecked: 1 },
      { ...service, Name: 'web', Instances: 3, Nodes: 2, Tags: ['v2', 'public'], Critical: 1 },
    ],
    nodes: [
      { ...node, Node: 'host-1', Address: '192.0.2.10' },
      { ...node, Node: 'host-2', Address: '192.0.2.11', Critical: 1 },
    ],
    members: [member('host-1', { portolan_version: '1.2.0' }), member('host-2', { portolan_version: '1.1.0' })],
    failingChecks: [{ ...failing, Output: 'no database', Type: 'ttl' } as HealthCheck],
    reports: [],
    failingContainers: [],
  };
  const services = withCluster(after('s'), cluster);
  const small = { ...narrow, rows: 14 };

  test('the s key lists the services with problems first', () => {
    expect(`\n${render(services, small)}`).toBe(`
dc1   2 services: 1 degraded, 1 no check                          live  14:45:40

  SERVICE │  HEALTH                   INSTANCES     TAGS
> web     (▲ degraded 2 of 3 healthy  3 on 2 nodes  v2,public
  git     (○ no check                 1 on 1 node
──────────┴─────────────────────────────────────────────────────────────────────
web: degraded, 2 of 3 healthy
  host-2: no database
  instances  3 on 2 nodes
  tags       v2,public
dig @127.0.0.1 -p 8600 web.service.consul SRV
curl '127.0.0.1:8500/v1/health/service/web?passing'

j/k move  enter details  d dig  c curl  s services  n nodes  esc back  q quit
`);
  });

  test('the n key lists the nodes with their versions, and a failing service does not make its node critical', () => {
    expect(render(pressKeys(services, 'n').state, small)).toContain(`\
dc1   2 nodes: 2 up                                               live  14:45:40

  NODE   │  STATUS  ADDRESS     VERSION         SERVICES
> host-2 (● up      192.0.2.11  Portolan 1.1.0  1 of 3 instances critical
  host-1 (● up      192.0.2.10  Portolan 1.2.0  3 instances, none failing
`);
  });

  test('versions of different lengths are shown in full', () => {
    const members = [member('host-1', { portolan_version: '0.10.0' }), member('host-2', { portolan_version: '0.9.0' })];
    expect(render(withCluster(after('n'), { ...cluster, members }), small)).toContain(`\
> host-2 (● up      192.0.2.11  Portolan 0.9.0   1 of 3 instances critical
  host-1 (● up      192.0.2.10  Portolan 0.10.0  3 instances, none failing
`);
  });

  test('Esc or the same key returns to the host list', () => {
    for (const key of ['esc', 's']) expect(pressKeys(services, key).state.list).toBe('host');
  });

  test('the screen shows a note if the agent does not support the service and node lists', () => {
    expect(render(withCluster(after('s'), undefined))).toContain('(◆ web ');
    expect(render(withCluster(after('s'), undefined))).toContain('\nThis agent does not support the cluster lists\n');
  });
});

test('only changed lines are redrawn', () => {
  const painter = new ScreenDiffer();
  expect(painter.paint(['a', 'b', 'c'])).toBe('\u001b[1;1H\u001b[Ka\u001b[2;1H\u001b[Kb\u001b[3;1H\u001b[Kc');
  expect(painter.paint(['a', 'B', 'c'])).toBe('\u001b[2;1H\u001b[KB');
  expect(painter.paint(['a', 'B', 'c'])).toBe('');
  painter.clear();
  expect(painter.paint(['a', 'B', 'c'])).toContain('\u001b[1;1H\u001b[Ka');
});
