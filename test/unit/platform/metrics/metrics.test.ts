import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { describe, expect, test } from 'vitest';
import type { MetricsSnapshot } from '../../../../src/http/agent-api.ts';
import { metricHelp, prometheusHelp } from '../../../../src/platform/metrics/metric-help.ts';
import { prometheusName } from '../../../../src/platform/metrics/prometheus.ts';
import { startRuntimeMetrics } from '../../../../src/platform/metrics/runtime.ts';
import {
  createMetrics,
  type MetricsOptions,
  metricsSeriesMax,
  prefixFilter,
} from '../../../../src/platform/metrics/interval-aggregation.ts';
import { createStatsdExporter, openStatsdSocket } from '../../../../src/platform/metrics/statsd.ts';
import { bytesRetainedBy } from '../../../helpers/retained-memory.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const start = Date.UTC(2026, 10, 20, 10, 22, 20);

function open(options: Partial<MetricsOptions> = {}, wallStartMs = start) {
  const clock = new VirtualClock({ wallStartMs });
  return { clock, ...createMetrics({ clock, hostName: null, ...options }) };
}

describe('an interval', () => {
  test(
    'a counter that is not used again does not keep the other series of its interval in memory',
    { tags: 'ci' },
    async () => {
      const { clock, metrics } = open();
      const names = Array.from({ length: 10 }, (_, at) => ['rare', String(at)]);
      const retained = await bytesRetainedBy(() => {
        for (const name of names) {
          metrics.count(name);
          for (let at = 0; at < 5000; at++) metrics.gauge(['instances'], 1, [{ name: 'name', value: `web${at}` }]);
          clock.advanceSync(10_000);
        }
        clock.advanceSync(10_000);
      });
      // The series of these intervals need over 10 MB.
      expect(retained).toBeLessThan(2e6);
      for (const name of names) metrics.count(name);
    },
  );

  test('a metrics interval is returned with its statistics once it is complete', () => {
    const { clock, metrics, snapshot } = open();
    for (const value of [2, 4, 4, 4, 5, 5, 7, 9]) metrics.sample(['raft', 'commitTime'], value);
    metrics.count(['serf', 'events']);
    metrics.count(['serf', 'events'], 4);
    metrics.gauge(['memberlist', 'health', 'score'], 1);
    metrics.gauge(['memberlist', 'health', 'score'], 3);
    clock.advanceSync(10_000);
    metrics.count(['later']);
    const document: MetricsSnapshot = snapshot();
    expect(document).toEqual({
      Timestamp: '2026-11-20 10:22:20 +0000 UTC',
      Gauges: [{ Name: 'consul.memberlist.health.score', Value: 3, Labels: {} }],
      Points: [],
      Counters: [
        {
          Name: 'consul.serf.events',
          Count: 2,
          Rate: 0.5,
          Sum: 5,
          Min: 1,
          Max: 4,
          Mean: 2.5,
          Stddev: Math.sqrt(4.5),
          Labels: {},
        },
      ],
      Samples: [
        {
          Name: 'consul.raft.commitTime',
          Count: 8,
          Rate: 4,
          Sum: 40,
          Min: 2,
          Max: 9,
          Mean: 5,
          Stddev: Math.sqrt(32 / 7),
          Labels: {},
        },
      ],
    });
  });

  test('a metrics interval is passed to the subscribed listeners when it ends', () => {
    const { clock, metrics, onInterval } = open();
    const ended: string[] = [];
    const leave = onInterval(({ Counters }) => void ended.push(Counters.map(({ Name }) => Name).join()));
    for (const name of ['a', 'b', 'c']) {
      metrics.count([name]);
      if (name === 'c') leave();
      clock.advanceSync(10_000);
    }
    expect(ended).toEqual(['consul.a', 'consul.b']);
  });

  test('metrics intervals start at multiples of ten seconds of wall time', () => {
    const { clock, metrics, snapshot } = open({}, start + 7000);
    metrics.count(['a']);
    expect(snapshot()).toMatchObject({ Timestamp: '2026-11-20 10:22:20 +0000 UTC', Counters: [{ Sum: 1 }] });
    clock.advanceSync(3000);
    metrics.count(['b']);
    expect(snapshot().Counters.map(({ Name }) => Name)).toEqual(['consul.a']);
    clock.advanceSync(10_000);
    expect(snapshot()).toMatchObject({ Timestamp: '2026-11-20 10:22:30 +0000 UTC', Counters: [{ Name: 'consul.b' }] });
    clock.advanceSync(10_000);
    expect(snapshot().Counters).toEqual([]);
  });

  test('a metrics interval keeps one series per set of labels, sorted', () => {
    const { metrics, snapshot } = open();
    metrics.count(['q'], 1, [{ name: 'service', value: 'web' }]);
    metrics.count(['q'], 1, [{ name: 'service', value: 'api' }]);
    metrics.count(['q'], 1, [{ name: 'service', value: 'web' }]);
    expect(snapshot().Counters.map(({ Name, Sum, Labels }) => [Name, Sum, Labels])).toEqual([
      ['consul.q', 1, { service: 'api' }],
      ['consul.q', 2, { service: 'web' }],
    ]);
  });

  test('a metrics interval drops and counts series beyond the limit', () => {
    const { clock, metrics, snapshot } = open();
    for (let n = 0; n < metricsSeriesMax + 3; n++) metrics.count(['q'], 1, [{ name: 'n', value: String(n) }]);
    metrics.gauge(['g'], 1);
    metrics.count(['q'], 1, [{ name: 'n', value: '0' }]);
    clock.advanceSync(10_000);
    const { Counters, Gauges } = snapshot();
    expect(Counters).toHaveLength(metricsSeriesMax + 1);
    expect(Gauges).toEqual([]);
    expect(Counters.find(({ Name }) => Name === 'consul.telemetry.series_dropped')).toMatchObject({ Sum: 4 });
    expect(Counters.find(({ Labels }) => Labels['n'] === '0')).toMatchObject({ Sum: 2 });
  });

  test('the collect callback updates the gauges at the end of each metrics interval', () => {
    let value = 0;
    const { clock, snapshot } = open({ collect: (metrics) => metrics.gauge(['runtime', 'x'], ++value) });
    expect(snapshot().Gauges).toMatchObject([{ Value: 1 }]);
    clock.advanceSync(10_000);
    expect(snapshot().Gauges).toMatchObject([{ Value: 2 }]);
    clock.advanceSync(10_000);
    expect(snapshot().Gauges).toMatchObject([{ Value: 3 }]);
  });

  test('the collect callback is no longer called after stop', () => {
    let calls = 0;
    const { clock, stop } = open({
      collect: () => {
        calls++;
      },
    });
    stop();
    clock.advanceSync(60_000);
    expect(calls).toBe(1);
  });
});

describe('names', () => {
  test('an empty prefix adds nothing to the names', () => {
    const { metrics, snapshot } = open({ hostName: 'box-1', prefix: '' });
    metrics.gauge(['g'], 1);
    metrics.count(['c']);
    const { Gauges, Counters } = snapshot();
    expect([Gauges[0]?.Name, Counters[0]?.Name]).toEqual(['box-1.g', 'c']);
  });

  test('the host name is inserted after the prefix in gauge names, but not in counter or sample names', () => {
    const { metrics, snapshot } = open({ hostName: 'box-1', prefix: 'p' });
    metrics.gauge(['g'], 1);
    metrics.count(['c']);
    metrics.sample(['s'], 1);
    const { Gauges, Counters, Samples } = snapshot();
    expect([Gauges, Counters, Samples].map((list) => list[0]?.Name)).toEqual(['p.box-1.g', 'p.c', 'p.s']);
  });

  test.each<[string, readonly string[], boolean, string, boolean]>([
    ['without rules, a metric passes if the default is to allow', [], true, 'consul.a', true],
    ['without rules, a metric is blocked if the default is to block', [], false, 'consul.a', false],
    ['a matching "-" rule blocks a metric', ['-consul.a'], true, 'consul.a.b', false],
    ['a "-" rule for another prefix does not block a metric', ['-consul.b'], true, 'consul.a.b', true],
    ['a matching "+" rule allows a metric', ['+consul.a'], false, 'consul.ab', true],
    ['the matching rule with the longest prefix wins', ['-consul.a', '+consul.a.b'], true, 'consul.a.b.c', true],
    [
      'a longer rule that does not match is ignored, even if it is listed first',
      ['+consul.a.b', '-consul.a'],
      true,
      'consul.a.x',
      false,
    ],
    ['the blocking rule wins for equal prefixes', ['+consul.a', '-consul.a'], true, 'consul.a', false],
  ])('metric filter: %s', (_title, rules, byDefault, name, passes) => {
    expect(prefixFilter(rules, byDefault)(name)).toBe(passes);
  });

  test('a filter rule without a sign is rejected', () => {
    expect(() => prefixFilter(['consul.a'], true)).toThrow(`Filter rule must begin with either '+' or '-': "consul.a"`);
  });

  test('the filter applies to every metric type and exporter', () => {
    const { metrics, snapshot, prometheus } = open({ prefixFilter: ['-consul'], prometheusRetentionMs: 60_000 });
    metrics.count(['a']);
    metrics.gauge(['b'], 1);
    metrics.sample(['c'], 1);
    expect(snapshot()).toMatchObject({ Gauges: [], Counters: [], Samples: [] });
    expect(prometheus()).toBe('');
  });
});

describe('Prometheus text', () => {
  test('the Prometheus exporter is off without a retention time', () => {
    expect(open({ prometheusRetentionMs: 0 }).prometheus()).toBeNull();
  });

  test('the Prometheus exporter has cumulative counters, gauges, and summaries with quantiles, sum and count', () => {
    const { clock, metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    metrics.count(['rpc', 'request'], 2);
    clock.advanceSync(20_000);
    metrics.count(['rpc', 'request'], 3);
    metrics.gauge(['runtime', 'alloc_bytes'], 1234567);
    for (let n = 1; n <= 100; n++) metrics.sample(['http', 'GET', 'v1', 'agent', 'self'], n);
    expect(prometheus()).toBe(
      [
        '# HELP consul_http_GET_v1_agent_self consul_http_GET_v1_agent_self',
        '# TYPE consul_http_GET_v1_agent_self summary',
        'consul_http_GET_v1_agent_self{quantile="0.5"} 50',
        'consul_http_GET_v1_agent_self{quantile="0.9"} 90',
        'consul_http_GET_v1_agent_self{quantile="0.99"} 99',
        'consul_http_GET_v1_agent_self_sum 5050',
        'consul_http_GET_v1_agent_self_count 100',
        '# HELP consul_rpc_request consul_rpc_request',
        '# TYPE consul_rpc_request counter',
        'consul_rpc_request 5',
        '# HELP consul_runtime_alloc_bytes consul_runtime_alloc_bytes',
        '# TYPE consul_runtime_alloc_bytes gauge',
        'consul_runtime_alloc_bytes 1234567',
        '',
      ].join('\n'),
    );
  });

  test('the Prometheus exporter finds the help text of a metric with any prefix, host name or variable name part', () => {
    const { metrics, prometheus } = open({
      prometheusRetentionMs: 60_000,
      prefix: 'a.b',
      hostName: 'box.lan',
      prometheusHelp,
    });
    metrics.gauge(['runtime', 'alloc_bytes'], 1);
    metrics.count(['cache', 'Health.ServiceNodes', 'miss']);
    metrics.sample(['http', 'GET', 'v1', 'kv', '_'], 1);
    expect(prometheus()?.match(/^# HELP .*/gm)).toEqual([
      '# HELP a_b_box_lan_runtime_alloc_bytes JavaScript heap in use. Unit: bytes.',
      '# HELP a_b_cache_Health_ServiceNodes_miss Reads that the agent cache had to fetch from a server. Unit: requests.',
      '# HELP a_b_http_GET_v1_kv__ Time to handle an HTTP request, including the wait of a blocking query. Unit: ms.',
      '# HELP a_b_runtime_alloc_bytes JavaScript heap in use. Unit: bytes.',
    ]);
  });

  test('the quantiles of a summary without recent samples are NaN', () => {
    const { clock, metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    metrics.sample(['s'], 5);
    clock.advanceSync(10_001);
    expect(prometheus()).toContain('consul_s{quantile="0.99"} NaN\nconsul_s_sum 5\nconsul_s_count 1\n');
  });

  test('quantiles use the latest 512 observations', () => {
    const { metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    for (let n = 0; n < 512; n++) metrics.sample(['s'], 1000);
    for (let n = 0; n < 512; n++) metrics.sample(['s'], 1);
    expect(prometheus()).toContain('consul_s{quantile="0.99"} 1\n');
  });

  test('a series expires after the retention time, and series with the same name but other labels remain', () => {
    const { clock, metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    metrics.count(['q'], 1, [{ name: 'service', value: 'gone' }]);
    metrics.gauge(['g'], 1, [{ name: 'service', value: 'gone' }]);
    metrics.gauge(['h'], 1, [], { expires: true });
    clock.advanceSync(60_000);
    metrics.count(['q'], 1, [{ name: 'service', value: 'here' }]);
    expect(prometheus()).toContain('service="gone"');
    clock.advanceSync(1);
    expect(prometheus()).toBe('# HELP consul_q consul_q\n# TYPE consul_q counter\nconsul_q{service="here"} 1\n');
  });

  // The gauges of Autopilot end when the leadership does. Its own test covers them.
  const gaugesWithoutLabels = Object.values(metricHelp)
    .flatMap((section) => Object.entries(section))
    .flatMap(([name, { type, labels }]) =>
      type === 'gauge' && labels.length === 0 && !name.startsWith('autopilot.') ? name : [],
    );

  test.each(gaugesWithoutLabels)('the gauge %s keeps its last value beyond the retention time', (name) => {
    const { clock, metrics, prometheus, snapshot } = open({ prometheusRetentionMs: 1000, hostName: 'box' });
    metrics.gauge(name.split('.'), 0);
    metrics.gauge(name.split('.'), 1);
    clock.advanceSync(65_000);
    for (const prefix of ['consul', 'consul_box'])
      expect(prometheus()).toContain(`\n${prometheusName([prefix, name])} 1\n`);
    expect(snapshot().Gauges).toEqual([{ Name: `consul.box.${name}`, Value: 1, Labels: {} }]);
  });

  test('a gauge ends if its collector no longer sets it, or if it is reset', () => {
    const { clock, metrics, prometheus, addCollector, resetGauge } = open({ prometheusRetentionMs: 1000 });
    let isSet = true;
    addCollector(() => {
      if (isSet) metrics.gauge(['collected'], 1);
    });
    metrics.gauge(['reset'], 1);
    expect(prometheus()).toContain('consul_collected 1');
    isSet = false;
    resetGauge(['reset']);
    clock.advanceSync(1001);
    expect(prometheus()).toBe('');
  });

  test(
    'a gauge that is reset loses its series with and without the host name, and they make room for others',
    { tags: 'ci' },
    () => {
      const { metrics, prometheus, resetGauge } = open({ prometheusRetentionMs: 60_000, hostName: 'box' });
      for (let n = 0; n < metricsSeriesMax; n++) metrics.gauge(['g'], 1, [{ name: 'n', value: String(n) }]);
      resetGauge(['g']);
      metrics.gauge(['g'], 2);
      expect(prometheus()!.match(/^consul_(box_)?g\b.*/gm)).toEqual(['consul_box_g 2', 'consul_g 2']);
    },
  );

  test('the Prometheus exporter escapes label values and replaces invalid characters in names', () => {
    const { metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    metrics.count(['q'], 1, [{ name: 'a-b', value: 'x"y\\z\nw' }]);
    expect(prometheus()).toContain('consul_q{a_b="x\\"y\\\\z\\nw"} 1\n');
    expect(prometheusName(['consul', 'box-1.local', 'a b', 'c:d', 'e/f=g'])).toBe('consul_box_1_local_a_b_c:d_e_f_g');
    expect(prometheusName(['9lives'])).toBe('_9lives');
  });

  test('the Prometheus exporter writes infinities as +Inf and -Inf', () => {
    const { metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    metrics.gauge(['up'], Number.POSITIVE_INFINITY);
    metrics.gauge(['down'], Number.NEGATIVE_INFINITY);
    expect(prometheus()).toContain('consul_up +Inf\n');
    expect(prometheus()).toContain('consul_down -Inf\n');
  });

  test('the Prometheus exporter declares only one type for a name that is used as both a counter and a gauge', () => {
    const { metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    metrics.count(['x']);
    metrics.gauge(['x'], 7);
    expect(prometheus()!.match(/# TYPE consul_x /g)).toHaveLength(1);
  });

  test('the Prometheus exporter accepts no series beyond the limit until others expire', { tags: 'ci' }, () => {
    const { clock, metrics, prometheus } = open({ prometheusRetentionMs: 60_000 });
    const count = (value: string): void => metrics.count(['q'], 1, [{ name: 'n', value }]);
    for (let n = 0; n < metricsSeriesMax; n++) count(String(n));
    count('late');
    expect(prometheus()).not.toContain('"late"');
    clock.advanceSync(60_001);
    count('late');
    expect(prometheus()).toContain('"late"');
  });
});

describe('statsd', () => {
  const observe = (dogTags?: readonly string[]) => {
    const clock = new VirtualClock();
    const sent: string[] = [];
    const exporter = createStatsdExporter({ clock, send: (text) => sent.push(text), ...(dogTags && { dogTags }) });
    const { metrics } = createMetrics({ clock, hostName: 'box', exporters: [exporter] });
    return { clock, sent, metrics };
  };

  test('statsd lines are batched for 100 ms', () => {
    const { clock, sent, metrics } = observe();
    metrics.count(['c'], 2, [{ name: 'service', value: 'web:1' }]);
    metrics.gauge(['g'], 1.5);
    metrics.sample(['s'], 3);
    clock.advanceSync(99);
    expect(sent).toEqual([]);
    clock.advanceSync(1);
    expect(sent).toEqual(['consul.c.web_1:2.000000|c\nconsul.box.g:1.500000|g\nconsul.s:3.000000|ms\n']);
  });

  test('DogStatsD lines have tags', () => {
    const { clock, sent, metrics } = observe(['env:test']);
    metrics.count(['c'], 1, [{ name: 'service', value: 'a,b' }]);
    clock.advanceSync(100);
    expect(sent).toEqual(['consul.c:1.000000|c|#env:test,service:a_b\n']);
  });

  test('a datagram stays below 1400 bytes', () => {
    const { clock, sent, metrics } = observe();
    for (let n = 0; n < 200; n++) metrics.count([`counter-${n}`]);
    clock.advanceSync(100);
    expect(sent.length).toBeGreaterThan(3);
    expect(Math.max(...sent.map((text) => text.length))).toBeLessThanOrEqual(1400);
    expect(sent.join('').split('\n')).toHaveLength(201);
  });

  test.each(['127.0.0.1:0', '127.0.0.1:81250'])(
    'the statsd address %s is rejected when the socket is opened',
    (address) => {
      expect(() => openStatsdSocket(address)).toThrow(`"${address}" must be between 1 and 65535`);
    },
  );

  test('statsd lines reach a real socket, and are dropped after it is closed', async () => {
    const server = createSocket('udp4').bind(0, '127.0.0.1');
    await once(server, 'listening');
    const socket = openStatsdSocket(`127.0.0.1:${server.address().port}`);
    socket.send('x:1|c\n');
    const [message] = (await once(server, 'message')) as [Buffer];
    expect(message.toString()).toBe('x:1|c\n');
    socket.close();
    expect(() => socket.send('y:1|c\n')).not.toThrow();
    server.close();
  });
});

describe('runtime metrics', () => {
  test('runtime metrics report heap, system bytes and open handles under Consul’s names', () => {
    const runtime = startRuntimeMetrics();
    const { snapshot, prometheus } = open({ ...runtime, prometheusRetentionMs: 60_000 });
    const gauges = new Map(snapshot().Gauges.map(({ Name, Value }) => [Name, Value]));
    expect(gauges.get('consul.runtime.alloc_bytes')).toBeGreaterThan(1e6);
    expect(gauges.get('consul.runtime.sys_bytes')).toBeGreaterThan(gauges.get('consul.runtime.alloc_bytes')!);
    expect(gauges.has('consul.runtime.num_goroutines')).toBe(true);
    expect([...gauges.values()].filter((value) => !Number.isFinite(value))).toEqual([]);
    // The expected pattern is copied from golden/http/metrics-prometheus.json.
    expect(prometheus()).toMatch(/# TYPE consul_runtime_alloc_bytes gauge\nconsul_runtime_alloc_bytes [0-9.e+]+\n/);
    expect(prometheus()).toMatch(/\nprocess_resident_memory_bytes \d+\n/);
    runtime.stop();
  });
});

test('a long label value of a counter is truncated', () => {
  const { clock, metrics, snapshot } = open();
  metrics.count(['query'], 1, [{ name: 'service', value: 'a'.repeat(1000) }]);
  clock.advanceSync(10_000);
  expect(snapshot().Counters).toMatchObject([{ Labels: { service: 'a'.repeat(256) } }]);
});
