/** A host whose reporter sends to an in-memory server through the wire format, with containers of a typical size. */
import { buildReport } from '../../../../src/agent/host-report/build-report.ts';
import type { ContainerList } from '../../../../src/agent/host-report/container-list.ts';
import { HostReporter } from '../../../../src/agent/host-report/host-reporter.ts';
import { decodeShape, encodeShape } from '../../../../src/base/codec/index.ts';
import type { AgentProblem, NamedCaller, TimelineEvent } from '../../../../src/base/model/index.ts';
import { callShapes } from '../../../../src/base/model/wire/index.ts';
import type { ContainerExplanation } from '../../../../src/host/registrator/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { noopLogger, type SingleServer } from '../../../helpers/sim/single-server.ts';

export function sampleContainer(node: string, number: number): ContainerExplanation {
  const service = `service${number}`;
  const name = `shop-${service}-1`;
  const id = `${node}:${name}:8080`;
  const decision = (what: string, value: string) => ({
    what,
    value,
    because: `label SERVICE_${what.toUpperCase()}`,
    set: [{ what: 'label' as const, name: `SERVICE_${what.toUpperCase()}`, value }],
  });
  const [address, port] = ['10.0.0.11', 32_768 + number];
  const decisions = Object.entries({ name: service, id, address, port: String(port), tags: 'v2' }).map(
    ([what, value]) => decision(what, value),
  );
  return {
    id: `${node}${number}`.padStart(12, '0').slice(-12),
    name,
    image: `images.example.com/shop/${service}:2026.12.3`,
    state: 'running',
    startedAt: '2026-12-29T00:53:31.123456789Z',
    compose: { project: 'shop', service },
    services: [{ id, name: service, address, port, tags: ['v2'], containerPort: '8080/tcp', decisions }],
    skipped: [],
    notes: [],
  };
}

export class SimulatedHost {
  containers: readonly ContainerExplanation[];
  problems: readonly AgentProblem[] = [];
  identity = { ID: '11111111-1111-1111-1111-111111111111', Address: '192.0.2.1' };
  token = '';
  version = 0;
  attempts = 0;
  /** If it is set, every call fails with this message. */
  failure: string | undefined;
  readonly reporter: HostReporter;
  readonly #node: string;
  readonly #single: SingleServer;

  constructor(single: SingleServer, node: string, containers: number, members = 1) {
    this.#node = node;
    this.#single = single;
    this.containers = Array.from({ length: containers }, (_, number) => sampleContainer(node, number));
    const call = (method: 'Internal.ReportHost', request: never): Promise<unknown> => {
      this.attempts++;
      if (this.failure !== undefined) return Promise.reject(new Error(this.failure));
      const shape = callShapes[method].request;
      return single.server.caller.call(method, decodeShape(shape, encodeShape(shape, request)));
    };
    this.reporter = new HostReporter({
      caller: { call } as NamedCaller,
      datacenter: 'dc1',
      node: () => ({ Node: node, ...this.identity }),
      token: () => this.token,
      version: () => String(this.version),
      isReady: () => true,
      isSupported: () => true,
      build: () => this.build(),
      memberCount: () => members,
      clock: single.clock,
      random: new SeededRandom(containers),
      logger: noopLogger,
    });
  }

  async start(): Promise<this> {
    await this.#single.call('Catalog.Register', { Node: this.#node, Address: '192.0.2.1' });
    this.reporter.start();
    return this;
  }

  build(): ReturnType<typeof buildReport> {
    const { containers, problems } = this;
    const engine = { name: 'unix:///docker.sock', state: 'up' } as ContainerList['engine'];
    const list = { engine, read: () => Promise.resolve(containers) };
    const events = containers.flatMap(({ services, name: container }) =>
      services.map(({ id, name }): TimelineEvent => ({
        index: 1,
        at: 1_798_505_611_000,
        kind: 'turned',
        container,
        service: name,
        serviceId: id,
        from: 'critical',
        output: 'the output of a check',
      })),
    );
    return buildReport({ lists: [list], exits: [], events, problems });
  }
}
