// Tests the agents' reporters together with the leader's store.
import { deflateRawSync } from 'node:zlib';
import { beforeEach, expect, test, vi } from 'vitest';
import { buildReport } from '../../../../src/agent/host-report/build-report.ts';
import { ContainerList } from '../../../../src/agent/host-report/container-list.ts';
import { EngineError } from '../../../../src/base/interfaces/index.ts';
import { portolanVersion, portolanVersionTag } from '../../../../src/base/lib/index.ts';
import {
  type ACLToken,
  hostReportBytesMax,
  type HostReportsRequest,
  memberMetaKeys,
  type StoredHostReport,
} from '../../../../src/base/model/index.ts';
import { type Registrator, withDecisions } from '../../../../src/host/registrator/index.ts';
import type { Cluster } from '../../../../src/cluster/server/cluster-interface.ts';
import { hostReportsBytesMax } from '../../../../src/cluster/server/endpoints/host-reports.ts';
import { bytesRetainedBy } from '../../../helpers/retained-memory.ts';
import { sizeOf } from '../../../helpers/settings.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';
import { sampleContainer, SimulatedHost } from './simulated-host.ts';

let single: SingleServer;
let storedBytes: number;

beforeEach(() => {
  storedBytes = 0;
  const gauge = (name: readonly string[], value: number): void => {
    if (name.join('.') === 'host_reports.bytes') storedBytes = value;
  };
  single = singleServer({ metrics: { count() {}, sample() {}, gauge } });
});

async function read(selection: Partial<HostReportsRequest> = {}): Promise<StoredHostReport[]> {
  const reports: StoredHostReport[] = [];
  let Offset = 0;
  do {
    const page = await single.call('Internal.HostReports', {
      Node: '',
      Name: '',
      OnlyProblems: false,
      ...selection,
      Offset,
    });
    reports.push(...page.Reports);
    Offset = page.NextOffset;
  } while (Offset > 0);
  return reports;
}

test('a report is sent once, and again only after its content or the servers have changed', async () => {
  const host = await new SimulatedHost(single, 'h1', 3).start();
  await single.clock.advance(60_000);
  host.version++;
  await single.clock.advance(60_000);
  expect(host.attempts).toBe(1);
  expect((await read())[0]!.AgeMs).toBeGreaterThan(118_000);

  host.containers = host.containers.slice(1);
  host.version++;
  await single.clock.advance(2_000);
  expect([host.attempts, (await read())[0]!.Report.containers.length]).toEqual([2, 2]);

  host.reporter.resend();
  await single.clock.advance(60_000);
  expect(host.attempts).toBe(3);
});

test('a failed report is retried, but servers without the method get one attempt in five minutes', async () => {
  const host = await new SimulatedHost(single, 'h1', 1).start();
  host.failure = 'No cluster leader';
  await single.clock.advance(3_000);
  host.failure = undefined;
  await single.clock.advance(10_000);
  expect(await read()).toHaveLength(1);

  host.failure = "rpc: can't find method Internal.ReportHost";
  host.attempts = 0;
  host.reporter.resend();
  await single.clock.advance(290_000);
  expect(host.attempts).toBe(1);
});

test('a report adds nothing to the Raft log and has no check output', async () => {
  await new SimulatedHost(single, 'h1', 3).start();
  const indexOfWrite = async (Key: string): Promise<number> => {
    await single.call('KVS.Apply', { Op: 'set', DirEnt: { Key, Flags: 0n, Value: null } } as never);
    return (await single.call('KVS.Get', { Key })).Index;
  };
  const before = await indexOfWrite('a');
  await single.clock.advance(2_000);
  expect(await indexOfWrite('b')).toBe(before + 1);
  const [report] = await read();
  expect(report!.Report.changes).toHaveLength(3);
  expect(JSON.stringify(report)).not.toContain('the output of a check');
});

test('only the report of one node includes the decisions, and malformed ones are ignored', async () => {
  const host = await new SimulatedHost(single, 'h1', 3).start();
  await single.clock.advance(2_000);
  expect((await read())[0]!.Decisions).toBeNull();
  const [{ Report, Decisions }] = (await read({ Node: 'H1' })) as [StoredHostReport];
  expect(withDecisions(Report.containers, Decisions)).toEqual(host.containers);
  for (const malformed of [Buffer.from('text'), deflateRawSync(Buffer.alloc(5 << 20))]) {
    expect(withDecisions(Report.containers, malformed)).toBe(Report.containers);
  }
});

test('a host with too many containers reports those that need attention, within the limit', async () => {
  const host = await new SimulatedHost(single, 'h1', 1_000).start();
  host.containers = [...host.containers, { ...sampleContainer('h1', 1_000), warnings: ['a label is misspelled'] }];
  await single.clock.advance(2_000);
  const [{ Report }] = (await read()) as [StoredHostReport];
  expect(storedBytes).toBeLessThanOrEqual(hostReportBytesMax);
  expect(Report.containers.length).toBeGreaterThan(500);
  expect(Report.containers.length + Report.omittedContainers).toBe(1_001);
  expect((await read({ OnlyProblems: true }))[0]!.Report.containers).toMatchObject([{ name: 'shop-service1000-1' }]);
  expect((await read({ Name: 'Service7' }))[0]!.Report.containers).toMatchObject([{ name: 'shop-service7-1' }]);
});

test(
  'the leader rejects unknown nodes and reports beyond its limits, and forgets removed nodes',
  { tags: 'ci' },
  async () => {
    const { Report } = await new SimulatedHost(single, 'h0', 0).build();
    const Address = '192.0.2.1';
    const send = (Node: string, bytes: number) =>
      single.call('Internal.ReportHost', { Node, Address, Version: '', Report, Decisions: new Uint8Array(bytes) });
    await expect(send('h0', 1)).rejects.toThrow('not in the catalog');
    const bytes = hostReportBytesMax - 200;
    const fitting = hostReportsBytesMax / hostReportBytesMax;
    for (let number = 0; number <= fitting; number++) {
      await single.call('Catalog.Register', { Node: `h${number}`, Address });
      if (number < fitting) await send(`h${number}`, bytes);
    }
    await expect(send(`h${fitting}`, bytes)).rejects.toThrow('exceeds the limit');
    await send('h0', bytes);
    expect(await read()).toHaveLength(fitting);

    await expect(send('h0', hostReportBytesMax)).rejects.toThrow('exceeds the limit');
    await single.call('Catalog.Deregister', { Node: 'h1' });
    await single.clock.advance(60_000);
    expect(await read()).toHaveLength(fitting - 2);
  },
);

test('the report of an agent that was replaced by another version is deleted', async () => {
  const Tags = { [portolanVersionTag]: portolanVersion };
  const cluster = { members: () => [{ Name: 'h1', Tags }] } as unknown as Cluster;
  single = singleServer({ cluster });
  await new SimulatedHost(single, 'h1', 1).start();
  await single.clock.advance(120_000);
  expect(await read()).toMatchObject([{ Node: 'h1', Status: 'alive' }]);
  Tags[portolanVersionTag] = '0.1.0';
  await single.clock.advance(60_000);
  expect(await read()).toEqual([]);
});

const readSince = (Since = '', OnlyProblems = true) =>
  single.call('Internal.HostReports', { Node: '', Name: '', Offset: 0, OnlyProblems, WithContainers: true, Since });

test('a reader with a cursor gets the changed reports, and the current age and status of the others', async () => {
  const [first] = await Promise.all(['h1', 'h2'].map((node) => new SimulatedHost(single, node, 2).start()));
  await single.clock.advance(2_000);
  const { Cursor, Reports } = await readSince();
  first!.containers = first!.containers.slice(1);
  first!.version++;
  await single.call('Catalog.Deregister', { Node: 'h2' });
  await single.clock.advance(5_000);
  const changed = await readSince(Cursor);
  expect(changed).toMatchObject({
    Reports: [{ Node: 'h1', Report: { containers: [{ name: 'shop-service1-1' }] } }],
    Unchanged: [{ Node: 'h2', Status: 'left', AgeMs: Reports[1]!.AgeMs + 5_000 }],
  });
  await single.clock.advance(120_000);
  expect(await readSince(changed.Cursor)).toMatchObject({ Reports: [], Unchanged: [{ Node: 'h1' }] });
});

test('a foreign or malformed cursor, or one with another selection, gives all reports', async () => {
  await new SimulatedHost(single, 'h1', 1).start();
  await single.clock.advance(2_000);
  const { Cursor } = await readSince();
  for (const cursor of [`other-${Cursor}`, `${Cursor}0`, `${Cursor}x`, '.'])
    expect((await readSince(cursor)).Reports).toHaveLength(1);
  expect((await readSince(Cursor, false)).Reports).toHaveLength(1);
});

const otherId = '22222222-2222-2222-2222-222222222222';

test.each([
  ['another node ID', { ID: otherId }],
  ['a copied node ID at another address', { Address: '192.0.2.2' }],
  ['a version that sends no node ID', { ID: '', Address: '' }],
])('a host with the same name and %s cannot replace a report', async (_, difference) => {
  const host = await new SimulatedHost(single, 'h1', 1).start();
  await single.call('Catalog.Register', { Node: 'h1', ...host.identity });
  await single.clock.advance(2_000);
  const clone = new SimulatedHost(single, 'H1', 2);
  Object.assign(clone.identity, difference);
  clone.reporter.start();
  await single.clock.advance(2_000);
  expect(clone.attempts).toBeGreaterThan(0);
  expect((await read())[0]!.Report.containers).toHaveLength(1);
});

test('the report of a host is hidden when its node is revoked, or when another host takes over the name', async () => {
  const host = await new SimulatedHost(single, 'h1', 1).start();
  await single.clock.advance(2_000);
  const countAfter = async (fields: object): Promise<number[]> => {
    await single.call('Catalog.Register', { Node: 'h1', ...host.identity, ...fields });
    return [(await read()).length, (await read({ Node: 'h1' })).length];
  };
  expect(await countAfter({ NodeMeta: { [memberMetaKeys.revoked]: 'true' } })).toEqual([0, 0]);
  expect(await countAfter({})).toEqual([1, 1]);
  await single.call('Catalog.Deregister', { Node: 'h1' });
  expect(await countAfter({ ID: otherId })).toEqual([0, 0]);
});

test('the report of a host is hidden when its token is deleted, as with a shared secret', async () => {
  const host = await new SimulatedHost(single, 'h1', 1).start();
  host.token = 'shared';
  const tokenRecord = vi.spyOn(single.store.acl, 'tokenRecord').mockReturnValue({ SecretID: 'shared' } as ACLToken);
  await single.clock.advance(2_000);
  expect(await read()).toHaveLength(1);
  tokenRecord.mockReturnValue(undefined);
  expect(await read()).toEqual([]);
});

test.each([
  ['its address', { name: 'tcp://ci:s3cret@docker.example:2376', state: 'down' }],
  ['its error', { name: 'unix:///docker.sock', state: 'up' }],
])('a report does not contain the password that an engine has in %s', async (_, engine) => {
  const error = new EngineError('proxy http://ci:s3cret@proxy.example refused the request', 502);
  const registrator = {
    status: () => ({ engine }),
    trackedContainers: () => [],
    explain: () => Promise.reject(error),
  } as unknown as Registrator;
  const lists = [new ContainerList(registrator, single.clock)];
  const { Report } = await buildReport({ lists, exits: [], events: [], problems: [] });
  expect(Report.engineErrors).toEqual([expect.stringContaining('.example')]);
  expect(JSON.stringify(Report)).not.toContain('s3cret');
});

const hostCount = sizeOf({ quick: 50, soak: 500 });

test(
  `the reports of ${hostCount} hosts with 100 containers take less than 128 kB each, and an idle cluster sends none`,
  { tags: 'ci', timeout: 120_000 },
  async () => {
    const hosts = await Promise.all(
      Array.from({ length: hostCount }, (_, number) => new SimulatedHost(single, `host-${number}`, 100, 500).start()),
    );
    const attempts = (): number => hosts.reduce((sum, host) => sum + host.attempts, 0);
    const retained = await bytesRetainedBy(() => single.clock.advance(13_000));
    expect(retained).toBeLessThan(hostCount * 128_000);
    expect((await read()).flatMap(({ Report }) => Report.containers)).toHaveLength(hostCount * 100);
    expect(storedBytes / hostCount).toBeLessThan(hostReportsBytesMax / 700);
    await single.clock.advance(600_000);
    expect(attempts()).toBe(hostCount);
  },
);
