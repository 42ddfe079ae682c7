// Runs registrators with a fake engine and a fake backend on a virtual clock, and stops them after each test.
import { afterEach } from 'vitest';
import {
  createRegistrator,
  type Registrator,
  type RegistratorOptions,
} from '../../../../../src/host/registrator/index.ts';
import { FakeEngine, type FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { FakeBackend, optionsOf, silentLogger } from '../../../../helpers/components/registrator.ts';
import { silentMetrics } from '../../../../helpers/metrics.ts';

const started: Registrator[] = [];
afterEach(async () => {
  for (const registrator of started.splice(0)) await registrator.stop('leave-services');
});

export class Host {
  readonly clock = new VirtualClock();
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

export async function host(options: Partial<RegistratorOptions> = {}): Promise<Host & { registrator: Registrator }> {
  const made = new Host();
  const registrator = made.boot(options);
  await made.settle();
  return Object.assign(made, { registrator });
}
