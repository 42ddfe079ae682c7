import { formatGoDurationMs } from '../../../base/codec/index.ts';
import { SystemClock } from '../../../platform/system-clock.ts';
import { CliError, command } from '../../command.ts';
import { printable } from '../../host-view/index.ts';
import { clientFlags } from '../../shared-flags.ts';
import { containerObstacle, explainServiceObstacle, serviceObstacle } from '../../shared/services/obstacles.ts';
import { pollUntilClear, readInstances } from '../../shared/services/service-health.ts';

/** The default timeout, in ms. It covers the start of a database, and Docker's default HEALTHCHECK interval. */
const timeoutMsDefault = 120_000;

export const wait = command({
  name: 'wait',
  operands: '[SERVICE...]',
  summary: 'Wait until a service or a container is passing',
  description: [
    'Waits until each SERVICE has a passing instance on any host, and until all services of each -container are passing. An instance is passing if the catalog lists it, all its checks pass and its container is not stopping. An instance without a check passes as soon as it is in DNS, which is usually when its port listens. -container does not wait for a port that is unused.',
    'The command keeps trying while the agent is unreachable. After the timeout, it prints the reason and exits with code 1.',
  ],
  flags: {
    ...clientFlags,
    container: {
      kind: 'list',
      value: 'NAME',
      help: "Wait for this container on the agent's host, given by name or ID. Can be repeated.",
    },
    'min-healthy': {
      kind: 'int',
      value: 'N',
      help: 'Number of passing instances that each SERVICE needs. Default: 1.',
    },
    timeout: {
      kind: 'duration',
      value: 'DURATION',
      help: 'Time limit. With 0s, the command checks once. Default: 2m.',
    },
  },
  async run({ values, args, out, client }) {
    const { container: containers = [], 'min-healthy': minimum = 1, timeout: timeoutMs = timeoutMsDefault } = values;
    const targets = [...containers, ...args];
    if (targets.length === 0 || targets.includes('')) {
      throw new CliError('Missing required argument: a service name, or -container', { usage: true });
    }
    const misplaced = args.find((arg) => arg.startsWith('-'));
    if (misplaced !== undefined) throw new CliError(`The option ${misplaced} must come before the service names`);
    if (timeoutMs < 0) throw new CliError('-timeout must not be negative');
    if (minimum < 1) throw new CliError('-min-healthy must be at least 1');
    if (values['min-healthy'] !== undefined && args.length === 0)
      throw new CliError('-min-healthy needs a service name');

    const agent = client();
    /** Set if the last obstacle is that of a service. The reports are read only once, after the timeout. */
    let explain: (() => Promise<string | undefined>) | undefined;
    const reason = await pollUntilClear(new SystemClock(), timeoutMs, async (signal) => {
      explain = undefined;
      let obstacle: string | undefined;
      for (const reference of containers) obstacle ??= await containerObstacle(agent, reference, signal);
      for (const name of args) {
        if (obstacle !== undefined) break;
        const instances = await readInstances(agent, name, signal);
        obstacle = serviceObstacle(name, instances, minimum);
        if (obstacle !== undefined) explain = () => explainServiceObstacle(agent, name, instances, minimum);
      }
      return obstacle;
    });
    if (reason !== undefined)
      throw new CliError(
        `Timed out after ${formatGoDurationMs(timeoutMs)}: ${printable((await explain?.()) ?? reason)}`,
      );
    out(`Passing: ${targets.join(', ')}`);
    return 0;
  },
});
