/** Compares container DNS with dnsmasq: CPU time, upstream queries, and failures with a slow upstream or a busy client. */
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { DnsHost } from '../../engine/container-dns/dns-host.ts';
import { dnsmasq, runIn } from '../../engine/support/router.ts';
import { waitUntil } from '../../helpers/wait.ts';
import {
  checkThresholds,
  count,
  describeMachine,
  printSection,
  type Row,
  type Section,
  show,
  writeReport,
} from '../support/report.ts';
import { median } from '../support/stats.ts';
import { type Measurement, queriesPerSecond, repeatedNames, upstreamPort, type Workload } from './workloads.ts';

const isQuick = process.argv.includes('--quick');
const [roundSeconds, rounds] = isQuick ? [1, 1] : [3, 5];
/** The highest CPU time of a `.virtual` lookup, relative to `.service`. */
const virtualRatioMax = 1.3;
/** The highest share of the lookups of repeated names that may reach the upstream resolver. */
const upstreamShareMax = 1 / 20;

async function measure(host: DnsHost): Promise<readonly Measurement[]> {
  const { netns, hostAddress } = host.engine;
  await host.startAgent(`127.0.0.1:${upstreamPort}`);
  const listen = ['--bind-interfaces', `--listen-address=${hostAddress}`];
  const peer = host.router.spawn(
    netns,
    ...dnsmasq,
    ...listen,
    `--server=127.0.0.1#${upstreamPort}`,
    '--address=/consul/192.0.2.2',
  );
  for (let at = 0; at < repeatedNames; at++) {
    await host.api('agent/service/register', '-X', 'PUT', '-d', JSON.stringify({ Name: `web-${at}`, Port: 8000 + at }));
    const lookUp = (): Promise<string> => runIn(netns, 'dig', '+short', `@${host.gateway}`, `web-${at}.virtual.consul`);
    await waitUntil('a virtual address', async () => (await lookUp()) !== '');
  }
  const args = [String(roundSeconds), String(rounds), `${host.gateway}=${host.pid}`, `${hostAddress}=${peer.pid}`];
  return JSON.parse(await runIn(netns, process.execPath, join(import.meta.dirname, 'load-process.ts'), ...args));
}

function sectionOf(measurements: readonly Measurement[]): Section {
  /** Returns the values of all rounds, for Portolan and for dnsmasq. */
  const valuesOf = (workload: Workload, field: 'cpuUs' | 'failed' | 'upstreamQueries'): number[][] =>
    [0, 1].map((resolver) =>
      measurements
        .filter((each) => each.workload === workload && each.resolver === resolver)
        .map((each) => each[field]),
    );
  const lookupsOf = (workload: Workload): number => queriesPerSecond[workload] * roundSeconds;
  const cpuRow = (name: string, workload: Workload): Row => {
    const [own, peer] = valuesOf(workload, 'cpuUs').map(median) as [number, number];
    const withinThreshold = valuesOf(workload, 'failed')[0]!.every((failed) => failed === 0);
    return { cells: [`CPU time per ${name} (µs)`, show(own), show(peer), show(own / peer)], withinThreshold };
  };
  const countRow = (name: string, workload: Workload, field: 'failed' | 'upstreamQueries', shareMax: number): Row => {
    const values = valuesOf(workload, field).map(median);
    const cells = [name.replace('%', count(lookupsOf(workload))), ...values.map(count), ''];
    return { cells, withinThreshold: values[0]! <= shareMax * lookupsOf(workload) };
  };
  const [virtual, service] = [valuesOf('virtual', 'cpuUs')[0]!, valuesOf('service', 'cpuUs')[0]!];
  const virtualRatio = median(virtual.map((value, round) => value / service[round]!));
  return {
    title: 'Container DNS beside dnsmasq',
    method:
      `A single server and dnsmasq take turns on one host, for ${rounds} rounds of ${roundSeconds} s, and figures are medians. ` +
      `They get ${count(queriesPerSecond.repeated)} queries per second for ${repeatedNames} names, or ${queriesPerSecond.new} for new names. ` +
      'dnsmasq has its default limits, and a fixed address for the domain `consul`. The last two rows come from one round; the busy client sends ' +
      `${queriesPerSecond.new} queries per second for a zone that never responds.`,
    columns: ['Benchmark', 'Portolan', 'dnsmasq', 'Ratio'],
    rows: [
      cpuRow('`.service` lookup', 'service'),
      cpuRow('`.virtual` lookup', 'virtual'),
      {
        cells: ['`.virtual` relative to `.service`', show(virtualRatio), '', ''],
        withinThreshold: virtualRatio <= virtualRatioMax,
      },
      cpuRow('repeated outside name', 'repeated'),
      cpuRow('new outside name', 'new'),
      countRow('Upstream queries for % lookups of repeated names', 'repeated', 'upstreamQueries', upstreamShareMax),
      countRow('Failures in % lookups if the upstream takes 2.5 s', 'slow', 'failed', 0),
      countRow('Failures in % lookups beside a busy client', 'besideFlood', 'failed', 0),
    ],
    data: measurements,
  };
}

const loadAtStart = loadavg()[0]!;
const host = await DnsHost.create('docker-28');
try {
  const section = sectionOf(await measure(host));
  printSection(section);
  if (!isQuick) {
    const results = join(process.cwd(), 'test/bench/results');
    writeReport(results, 'container-dns', describeMachine(loadAtStart), [section], 'npm run bench -- container-dns');
    checkThresholds([section]);
  }
} finally {
  await host.close();
}
