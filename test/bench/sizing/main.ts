/** Measures one server with many keys or instances for the sizing page. */
import assert from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { type HttpTarget, restoreSnapshot, saveSnapshot, writeKeys } from '../../helpers/agents/bulk-keys.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { fillPage } from '../support/publish.ts';
import { count, describeMachine, markdownTable, originText, progress, show, sizingPage } from '../support/report.ts';

const instancesPerNode = 25;
const instancesPerService = 10;

const targetOf = ({ ports }: TestAgent): HttpTarget => ({ host: '127.0.0.1', port: ports.http });

/** Registers instances with one check each, in one transaction per node. */
async function registerInstances(agent: TestAgent, total: number): Promise<void> {
  for (let node = 0; node < total / instancesPerNode; node++) {
    const Node = `host-${node}`;
    const operations: object[] = [
      { Node: { Verb: 'set', Node: { Node, Address: `10.0.${node >> 8}.${node & 255}` } } },
    ];
    for (let at = 0; at < instancesPerNode; at++) {
      const name = `service-${(node * instancesPerNode + at) % (total / instancesPerService)}`;
      const ID = `${Node}:${name}:8080`;
      const Service = { ID, Service: name, Port: 32_768 + at, Tags: ['production', 'v1'] };
      const Output = `HTTP GET http://172.17.0.${at + 2}:8080/health: 200 OK`;
      const Check = { Node, CheckID: `service:${ID}`, Name: 'health', ServiceID: ID, Status: 'passing', Output };
      operations.push({ Service: { Verb: 'set', Node, Service } }, { Check: { Verb: 'set', Check } });
    }
    const { status, text } = await agent.put('/v1/txn', operations);
    assert.equal(status, 200, text);
  }
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}

function peakResidentMb({ pid }: TestAgent): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]) / 1024;
}

async function measure(fill: (agent: TestAgent) => Promise<void>): Promise<number[]> {
  const agent = await TestAgent.start();
  try {
    await fill(agent);
    const file = join(agent.directory, 'backup.snap');
    const saveS = await secondsOf(() => saveSnapshot(targetOf(agent), file));
    const restartS = await secondsOf(async () => {
      await agent.restart();
      assert.equal((await agent.put('/v1/kv/restarted', 'yes')).status, 200);
    });
    const restartMb = peakResidentMb(agent);
    const restoreS = await secondsOf(async () =>
      assert.equal((await restoreSnapshot(targetOf(agent), file)).status, 200),
    );
    return [restartMb, peakResidentMb(agent), statSync(file).size / 2 ** 20, saveS, restartS, restoreS];
  } finally {
    await agent.close();
  }
}

const states = [
  ...[100_000, 1_000_000].map((total) => ({
    name: `${count(total)} keys`,
    fill: (agent: TestAgent) => writeKeys(targetOf(agent), 'app', total),
  })),
  ...[10_000, 100_000].map((total) => ({
    name: `${count(total)} instances`,
    fill: (agent: TestAgent) => registerInstances(agent, total),
  })),
];
const loadAtStart = loadavg()[0]!;
const rows = [];
for (const { name, fill } of states) {
  const cells = [name, ...(await measure(fill)).map((value) => show(value))];
  progress(cells.join(' | '));
  rows.push({ cells });
}
const columns = [
  'State',
  'Memory (MB)',
  'During a restore (MB)',
  'Backup (MB)',
  'Save (s)',
  'Restart (s)',
  'Restore (s)',
];
const origin = originText(describeMachine(loadAtStart), 'npm run bench -- sizing');
fillPage(sizingPage, { sizes: `${markdownTable({ columns, rows })}\n\n${origin}` });
