/**
 * The flags of the standalone registrator and their conversion to options. The first flags have the same names as in
 * gliderlabs/registrator, so that existing command lines keep working. The rest are specific to Portolan.
 */
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { parseGoDurationMs } from '../../codec/index.ts';
import {
  collectFacts,
  decideHostAddress,
  ecsTaskAddresses,
  type EnvironmentFacts,
  HostAddressWatch,
} from '../../environment/index.ts';
import type { Logger, Metrics } from '../../interfaces/index.ts';
import { DockerodeEngine } from '../../platform/docker/dockerode-engine.ts';
import { engineEndpoint } from '../../platform/docker/endpoint.ts';
import { createProbeDeps } from '../../platform/environment-probes.ts';
import { SystemClock } from '../../platform/system-clock.ts';
import { SystemRandom } from '../../platform/system-random.ts';
import {
  checkTargets,
  healthStartingStatuses,
  nameSources,
  namingPolicies,
  parseDeregisterMode,
  type RegistratorOptions,
  registratorOptions,
  type RegistratorDeps,
  splitSelectorFlag,
  stopReactions,
  validateRegistratorOptions,
} from '../../registrator/index.ts';
import { CliError, type FlagSpecs, orCliError, type ValuesOf } from '../command.ts';
import { oneOf } from '../flags.ts';

/** The path at which users of the gliderlabs/registrator image mount the Docker socket. */
const gliderlabsSocketPath = '/tmp/docker.sock';
/** This process does not gossip. The port only selects which port mapping of its own container the probes inspect. */
const gossipPort = 8301;

/** The flags that control what is registered and how. `registrator explain` shares them. */
export const mappingFlags = {
  ip: { kind: 'string', value: 'ADDR', help: 'Address of every service.' },
  internal: { kind: 'bool', help: 'Register container addresses and ports instead of published ones.' },
  explicit: { kind: 'bool', help: 'Register only ports that a SERVICE_NAME or SERVICE_<port>_NAME applies to.' },
  useIpFromLabel: { kind: 'string', value: 'LABEL', help: 'Use the address in this label of the container.' },
  tags: { kind: 'string', value: 'LIST', help: 'Tags for every service: a comma list or template.' },
  cleanup: { kind: 'bool', help: 'Also remove what the reference program left behind on this host.' },
  deregister: {
    kind: 'string',
    value: 'MODE',
    help: 'When the services of an ended container go: always, on-success, never or keep-critical=DURATION. Default always.',
  },
  resync: { kind: 'int', value: 'SECONDS', help: 'Time between full comparisons. Default 60.' },

  hostname: { kind: 'string', value: 'NAME', help: 'First part of every service ID. Default: the host name.' },
  advertise: {
    kind: 'string',
    value: 'ADDR',
    help: 'Address of this host. Default: found out; see "portolan doctor".',
  },
  'docker-host': { kind: 'string', value: 'URL', help: 'Docker engine. Default: DOCKER_HOST or the usual sockets.' },
  network: { kind: 'list', value: 'NAME', help: 'Networks in order of preference for container addresses.' },
  naming: { kind: 'string', value: 'POLICY', help: `When names get a port: ${namingPolicies.join(', ')}.` },
  'name-from': { kind: 'list', value: 'SOURCE', help: `Where names come from: ${nameSources.join(', ')}.` },
  namespace: { kind: 'string', value: 'NAME', help: 'Namespace of dotted labels. Default portolan.' },
  include: { kind: 'list', value: 'PATTERN', help: 'Only containers with such a name; * is any text.' },
  exclude: { kind: 'list', value: 'PATTERN', help: 'No containers with such a name.' },
  'label-selector': {
    kind: 'list',
    value: 'TERM',
    help: 'Only containers whose labels match: key, key=value, key!=value, !key, "key in (a,b)".',
  },
  meta: { kind: 'map', help: 'Metadata for every service; the value is a template.' },
  'auto-meta': { kind: 'bool', help: 'Add container, image and engine as metadata.' },
  loopback: { kind: 'bool', help: 'Register ports that are published on loopback only, too.' },
  'check-target': { kind: 'string', value: 'TARGET', help: `What checks call: ${checkTargets.join(', ')}.` },
  'script-checks': { kind: 'bool', help: 'The agent runs script checks, so register them.' },
  'health-starting': {
    kind: 'string',
    value: 'STATUS',
    help: `Status until a container's HEALTHCHECK has decided: ${healthStartingStatuses.join(', ')}. Default critical.`,
  },
  'delay-until-healthy': { kind: 'bool', help: 'Register a container with HEALTHCHECK only when it is healthy.' },
  'on-stop': { kind: 'string', value: 'REACTION', help: `What a stop signal does: ${stopReactions.join(', ')}.` },
} as const satisfies FlagSpecs;

export interface RegistratorContext {
  readonly engine: DockerodeEngine;
  readonly options: RegistratorOptions;
  /** The caller must start the watch. The address may be unknown at first if the engine is slow to respond. */
  readonly hostAddress: HostAddressWatch;
  readonly clock: SystemClock;
  readonly random: SystemRandom;
  readonly taskAddress: NonNullable<RegistratorDeps['taskAddress']>;
}

/** No-op metrics for a process that does not export any. */
export const noMetrics: Metrics = { count: () => undefined, gauge: () => undefined, sample: () => undefined };

/**
 * Resolves the options and the engine endpoint, and detects the host address.
 * @throws CliError for invalid values.
 */
export async function createRegistratorContext(
  values: ValuesOf<typeof mappingFlags>,
  env: NodeJS.ProcessEnv,
  logger: Logger,
): Promise<RegistratorContext> {
  const clock = new SystemClock();
  const random = new SystemRandom();
  const engine = new DockerodeEngine({
    endpoint: orCliError(() => engineEndpoint(env, values['docker-host'] ?? engineUrl(env))),
    clock,
    random,
    logger,
    metrics: noMetrics,
  });
  const settings = { advertiseAddr: values.advertise ?? null, bindAddr: '0.0.0.0', gossipPort };
  const probes = createProbeDeps(clock, engine);
  const probeEnvironment = (waitLonger: boolean): Promise<EnvironmentFacts> =>
    collectFacts(probes, { decided: true, metadata: 'auto', gossipPort, hostAddress: settings, waitLonger });
  const facts = await probeEnvironment(false);
  const hostAddress = new HostAddressWatch({
    first: decideHostAddress(facts, settings),
    decide: async () => decideHostAddress(await probeEnvironment(true), settings),
    clock,
    logger,
  });
  const options = orCliError(() =>
    registratorOptions({
      hostname: values.hostname ?? hostname(),
      hostAddress: () => hostAddress.current,
      ownContainerIds: facts.container.candidates.map(({ id }) => id),
      scriptChecks: values['script-checks'] ?? false,
      ...optional('ip', values.ip),
      ...optional('internal', values.internal),
      ...optional('explicit', values.explicit),
      ...optional('useIpFromLabel', values.useIpFromLabel),
      ...optional('tags', values.tags),
      ...optional('meta', values.meta),
      ...optional('importLeftovers', values.cleanup),
      ...(values.resync && { resyncMs: values.resync * 1000 }),
      ...(values.deregister && { deregister: parseDeregisterMode(values.deregister, parseGoDurationMs) }),
      ...optional('networks', values.network),
      ...optional('naming', oneOf('naming', values.naming, namingPolicies)),
      ...optional(
        'nameFrom',
        values['name-from']?.map((text) => oneOf('name-from', text, nameSources)!),
      ),
      ...optional('namespace', values.namespace),
      ...optional('include', values.include),
      ...optional('exclude', values.exclude),
      ...optional('labelSelector', values['label-selector']?.flatMap(splitSelectorFlag)),
      ...optional('autoMeta', values['auto-meta']),
      ...optional('loopback', values.loopback),
      ...optional('checkTarget', oneOf('check-target', values['check-target'], checkTargets)),
      ...optional('healthStarting', oneOf('health-starting', values['health-starting'], healthStartingStatuses)),
      ...optional('delayUntilHealthy', values['delay-until-healthy']),
      ...optional('onStop', oneOf('on-stop', values['on-stop'], stopReactions)),
    }),
  );
  const problems = validateRegistratorOptions(options);
  if (problems.length > 0) throw new CliError(problems.join('\n'));
  const taskAddress = ecsTaskAddresses(probes, () => [hostAddress.current.ipv4]);
  return { engine, options, clock, random, hostAddress, taskAddress };
}

/** Returns the socket path of the gliderlabs/registrator image if it is mounted and DOCKER_HOST is not set. */
function engineUrl(env: NodeJS.ProcessEnv): string | undefined {
  return !env.DOCKER_HOST && existsSync(gliderlabsSocketPath) ? `unix://${gliderlabsSocketPath}` : undefined;
}

function optional<K extends keyof RegistratorOptions>(
  key: K,
  value: RegistratorOptions[K] | undefined,
): Partial<Pick<RegistratorOptions, K>> {
  return value === undefined ? {} : ({ [key]: value } as Pick<RegistratorOptions, K>);
}
