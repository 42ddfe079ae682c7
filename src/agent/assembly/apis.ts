/** Creates the HTTP and DNS servers, and the configured watches, which are clients of the HTTP API. */
import { debugConfigSliced, effectiveConfig } from '../../config/index.ts';
import { createDnsServer } from '../../dns/index.ts';
import { createHttpServer } from '../../http/index.ts';
import { portolanRevision } from '../../lib/index.ts';
import { uiDirectory } from '../../platform/ui-directory.ts';
import { Agent, type AgentHooks } from '../agent.ts';
import { dnsOptions, httpListeners, httpOptions, taggedAddresses } from '../component-options.ts';
import type { Components } from '../lifecycle.ts';
import { ContainerLogReader } from '../local/container-logs.ts';
import { agentAcl } from '../security/acl-settings.ts';
import { watchEndpoint, Watches } from '../watches.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';
import type { LocalComponents } from './local.ts';

export function assembleApis(
  context: AgentContext,
  { nodeMeta, cacheGeneration, tokens, role, membership, cache }: ClusterComponents,
  { timeline, state, events, registry, registrators }: LocalComponents,
  actions: Pick<AgentHooks, 'reload' | 'leave'>,
): Pick<Components, 'http' | 'dns' | 'watches'> {
  const { config, settings, clock, random, log, logger, telemetry, metrics, nodeId, addresses, shell } = context;
  const agent = new Agent(
    {
      nodeName: config.nodeName,
      nodeId,
      datacenter: config.datacenter,
      isServer: config.server.enabled,
      revision: portolanRevision,
      grpcEnabled: config.ports.grpc > 0,
    },
    { state, registry, events, membership, clock },
    {
      acl: agentAcl({
        enabled: config.acl.enabled,
        defaultAllows: config.acl.defaultPolicy !== 'deny',
        nodeName: config.nodeName,
        tokens,
        server: role,
      }),
      registrator: {
        settings: config.registrator,
        hostAddress: () => addresses.hostAddress.current,
        engines: registrators,
        logs: config.registrator.exposeLogs ? new ContainerLogReader(clock, registrators, context.engines) : undefined,
      },
      timeline,
      problems: () => context.problems.current,
      debugConfig: () =>
        debugConfigSliced(effectiveConfig(config, settings.config), {
          nodeId,
          advertise: addresses.nodeAddress,
          advertiseWan: config.addresses.advertiseWan ?? addresses.nodeAddress,
          tagged: taggedAddresses(config, addresses.nodeAddress),
        }),
      nodeMeta: () => nodeMeta.current,
      clusterStats: () => role.stats(),
      metrics: telemetry.system.snapshot,
      onMetrics: telemetry.system.onInterval,
      prometheusMetrics: telemetry.system.prometheus,
      subscribeLog: log.subscribe,
      reload: actions.reload,
      leave: actions.leave,
    },
  );
  const http = createHttpServer({
    caller: role.caller,
    snapshots: role.snapshots,
    cache,
    agent,
    options: httpOptions(config, uiDirectory),
    cacheGeneration,
    clock,
    random,
    logger: logger.named('http'),
    metrics,
  });
  const cachedCaller = cache.asCaller(() => settings.config.dns.cacheMaxAgeMs);
  const dns = createDnsServer({
    caller: role.serviceView?.dnsCaller() ?? role.caller,
    cachedCaller: role.serviceView?.dnsCaller(cachedCaller) ?? cachedCaller,
    token: () => tokens.dns,
    options: dnsOptions(config),
    cacheGeneration,
    clock,
    random,
    logger: logger.named('dns'),
    metrics,
  });
  const watches = new Watches({
    clock,
    logger: logger.named('watch'),
    processRunner: context.processRunner,
    endpoint: () => watchEndpoint(httpListeners(config), settings.tlsFiles),
    shell,
  });
  return { http, dns, watches };
}
