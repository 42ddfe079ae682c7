// Runs registrators with a fake engine and a fake backend on a virtual clock, and stops them after each test.
import { afterEach } from 'vitest';
import { sleep } from '../../../../../src/base/interfaces/index.ts';
import {
  createRegistrator,
  ListenerWatches,
  OpenedPorts,
  type Registrator,
  type RegistratorOptions,
} from '../../../../../src/host/registrator/index.ts';
import { FakeEngine, type FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';
import { MemoryFiles } from '../../../../helpers/sim/memory-files.ts';
import { socketTable } from '../../../../helpers/sim/proc-net.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { FakeBackend, optionsOf, silentLogger } from '../../../../helpers/components/registrator.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';

const started: Registrator[] = [];
afterEach(async () => {
  for (const registrator of started.splice(0)) await registrator.stop('leave-services');
});

export class Host {
  readonly clock = new VirtualClock({ drain: drainUntilNextTick });
  readonly engine = new FakeEngine({ clock: this.clock, latencyMs: 1, eventLatencyMs: 0 });
  readonly backend = new FakeBackend(this.clock);
  #port = 8000;

  boot(
    options: Partial<RegistratorOptions> = {},
    logger = silentLogger,
    deps: Partial<Parameters<typeof createRegistrator>[0]> = {},
  ): Registrator {
    const registrator = createRegistrator({
      engine: this.engine,
      backend: this.backend,
      options: optionsOf(options),
      clock: this.clock,
      random: new SeededRandom(1),
      logger,
      metrics: silentMetrics,
      ...deps,
    });
    registrator.start();
    started.push(registrator);
    return registrator;
  }

  run(name: string, more: Partial<FakeContainerSpec> = {}): string {
    const published = { '80/tcp': [{ HostIp: '', HostPort: String(this.#port++) }] };
    return this.engine.run({ name, published, ...more });
  }

  async settle(ms = 100): Promise<void> {
    await this.clock.advance(ms);
  }

  get ids(): string[] {
    return [...this.backend.services.keys()].sort();
  }

  check(service: string, name: string): { status: string; output: string } | undefined {
    return this.backend.services.get(service)?.checks.get(`service:${service}:${name}`);
  }
}

/** A host whose services wait for their ports. All its containers have the same listeners. */
export class WaitingHost extends Host {
  readonly files = new MemoryFiles();
  readonly watches = new ListenerWatches(this.clock);
  /** Undefined if the containers cannot print their tables. */
  listeners: readonly string[] | undefined = [];
  reads = 0;
  readMs = 1;

  constructor() {
    super();
    this.engine.exec = async (_id, _command, signal) => {
      this.reads++;
      await sleep(this.clock, this.readMs, signal);
      const output = Buffer.from(this.listeners === undefined ? '' : socketTable(this.listeners));
      const exitCode = this.listeners === undefined ? 127 : 0;
      return { exitCode, output, outputBytesTotal: output.length, timedOut: false };
    };
  }

  async startAgent(options: Partial<RegistratorOptions> = {}, watches = this.watches): Promise<Registrator> {
    const portWaits = { watches, opened: new OpenedPorts(this.files, silentLogger) };
    const registrator = this.boot(options, silentLogger, { portWaits });
    await this.settle();
    return registrator;
  }
}

export async function host(options: Partial<RegistratorOptions> = {}): Promise<Host & { registrator: Registrator }> {
  const made = new Host();
  const registrator = made.boot(options);
  await made.settle();
  return Object.assign(made, { registrator });
}
