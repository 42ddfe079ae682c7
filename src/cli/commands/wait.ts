import type { AgentClient } from '../../api-client/index.ts';
import { formatGoDurationMs } from '../../base/codec/index.ts';
import { readServiceMeta } from '../../base/lib/index.ts';
import type { NodeService } from '../../base/model/index.ts';
import { SystemClock } from '../../platform/system-clock.ts';
import { isStateCheckId } from '../../host/registrator/index.ts';
import { count, summarizeOutput } from '../../views/index.ts';
import { CliError, command } from '../command.ts';
import { printable } from '../host-view/index.ts';
import { clientFlags } from '../shared-flags.ts';
import {
  containerOf,
  findContainerServices,
  listAgentServices,
} from '../shared/containers/container-service-lookup.ts';
import { countInstances, type HealthEntry, pollUntilClear, readInstances } from '../shared/services/service-health.ts';

/** The default timeout, in ms. It covers the start of a database, and Docker's default HEALTHCHECK interval. */
const timeoutMsDefault = 120_000;

export const wait = command({
  name: 'wait',
  operands: '[SERVICE...]',
  summary: 'Wait until a service or a container is passing',
  description: [
    'Waits until each SERVICE has a passing instance on any host, and until all services of each -container are passing. An instance is passing if the catalog lists it, all its checks pass and its container is not stopping. An instance without a check passes as soon as it is registered.',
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
    const reason = await pollUntilClear(new SystemClock(), timeoutMs, async (signal) => {
      let obstacle: string | undefined;
      for (const reference of containers) obstacle ??= await containerObstacle(agent, reference, signal);
      for (const name of args) obstacle ??= serviceObstacle(name, await readInstances(agent, name, signal), minimum);
      return obstacle;
    });
    if (reason !== undefined)
      throw new CliError(`Timed out after ${formatGoDurationMs(timeoutMs)}: ${printable(reason)}`);
    out(`Passing: ${targets.join(', ')}`);
    return 0;
  },
});

function serviceObstacle(name: string, instances: readonly HealthEntry[], minimum: number): string | undefined {
  if (instances.length === 0) return `the service ${name} is not registered, or the ACL token cannot read it`;
  const passing = countInstances(instances.filter((each) => instanceObstacle(each) === undefined));
  if (passing >= minimum) return undefined;
  const failure = instances.map(instanceObstacle).find((each) => each !== undefined);
  const summary = `the service ${name} has ${count(passing, 'passing instance')} and needs ${minimum}`;
  return failure === undefined ? summary : `${summary}; ${failure}`;
}

async function containerObstacle(
  agent: AgentClient,
  reference: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const container = await findContainerServices(agent, reference, await listAgentServices(agent, signal), signal);
  if (container === undefined) return `the agent at ${agent.endpoint} knows no container ${JSON.stringify(reference)}`;
  const { id, services, unlistedIds, skipReason } = container;
  if (unlistedIds.length > 0) return `the service ${unlistedIds[0]} is not registered, or the ACL token cannot read it`;
  if (services.length === 0 || container.isStopped)
    return `the container ${reference} is not in service: ${skipReason}`;
  for (const { ID, Service: name } of services) {
    const instances = await readInstances(agent, name, signal);
    const own = instances.find(({ Service }) => Service.ID === ID && containerOf(Service).startsWith(id));
    if (own === undefined) return `the catalog does not list ${ID}, or the ACL token cannot read its node`;
    const obstacle = instanceObstacle(own);
    if (obstacle !== undefined) return `${obstacle}${unusedPortHint(obstacle, own.Service, services)}`;
  }
  return undefined;
}

/** A check label without a port also applies to an unused one, such as that of a debugger. */
function unusedPortHint(
  obstacle: string,
  failing: Pick<NodeService, 'Meta'>,
  all: readonly Pick<NodeService, 'Meta'>[],
): string {
  const [port, ...ports] = [failing, ...all].map(({ Meta }) => readServiceMeta(Meta).containerPort);
  const other = ports.find((each) => each !== port && each !== 0);
  if (other === undefined || !/connection (?:refused|reset)/.test(obstacle)) return '';
  return `. If port ${port} is unused, name another one in the check's label, as in SERVICE_${other}_CHECK_HTTP.`;
}

function instanceObstacle({ Node, Service, Checks }: HealthEntry): string | undefined {
  const check =
    Checks.find(({ CheckID }) => isStateCheckId(CheckID, Service.ID)) ??
    Checks.find(({ Status }) => Status !== 'passing');
  if (check === undefined) return undefined;
  const detail = check.Output === '' ? check.Notes || 'no result yet' : summarizeOutput(check);
  return `${Service.ID} on ${Node.Node}: the check "${check.Name}" is ${check.Status}: ${detail}`;
}
