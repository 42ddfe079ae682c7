// One run of a simulated agent process, from its start until it is killed. The parts are connected as in
// src/agent/assembly.
import { createClientLookups } from '../../../../src/agent/cluster/client-lookups.ts';
import { ServiceCacheGenerations } from '../../../../src/agent/cluster/service-cache-generations.ts';
import { AntiEntropy } from '../../../../src/agent/local/anti-entropy.ts';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import { type Config, loadConfig } from '../../../../src/base/config/index.ts';
import { parseConsulServer } from '../../../../src/cluster/gossip/index.ts';
import { CacheGeneration } from '../../../../src/base/lib/index.ts';
import { emptyService, type HealthCheck, type Member, memberStatus } from '../../../../src/base/model/index.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { ProcessClock } from '../process-clock.ts';
import type { Machine, ServerCluster } from '../server-cluster.ts';
import { logger, LookupApis, metrics } from './lookup-apis.ts';
import { aclConfig, noTokens, type Tokens } from './tokens.ts';

export interface Agent {
  readonly name: string;
  readonly address: string;
  readonly isServer: boolean;
  readonly config: Config;
  readonly clock: ProcessClock;
  readonly apis: LookupApis;
  /** Returns whether the agent has had a healthy instance of `app` at any time since `ms`. */
  wasHealthySince(ms: number): boolean;
  /** Returns false for a server that has not received the cluster's state yet, and so can only forward lookups. */
  keepsResults(): boolean;
}

export interface ClientAgent extends Agent {
  memberChanged(member: Member): void;
  /** Sets the status of the check of this host's `app` instance. */
  setHealthy(isHealthy: boolean): void;
}

const configs = new Map<string, Config>();

/** Returns a configuration. It is cached, because loading one takes several ms. */
function configOf(name: string, settings: string): Config {
  const text = `node_name = "${name}"\n${settings}`;
  const files = [{ path: 'agent.hcl', text, format: 'hcl' }] as const;
  if (!configs.has(text)) {
    configs.set(text, loadConfig({ flags: { dev: true }, files, host: { hostname: name, interfaces: [] } }).config);
  }
  return configs.get(text)!;
}

export function serverAgent(cluster: ServerCluster, { name, address, process }: Machine, tokens: Tokens): Agent {
  const { clock, server, store } = process!;
  const { caller } = server;
  const config = configOf('server', '');
  const services = new ServiceCacheGenerations(store);
  const cacheGeneration = new CacheGeneration({
    isEnabled: () => true,
    canServeReads: (allowStale) => server.servesReads(allowStale),
    ...(tokens === noTokens ? {} : { aclGeneration: () => server.aclGeneration }),
    ofStoredService: (service, usesIndex) => services.of(service, usesIndex),
  });
  const cache = { read: () => Promise.reject(new Error('the agent cache of a server is not simulated')) };
  const random = cluster.random.fork();
  const apis = new LookupApis({
    config,
    token: tokens.reader,
    clock,
    random,
    http: { caller, cache },
    dns: { caller, cacheGeneration },
  });
  const keepsResults = (): boolean => store.hasService('app');
  return { name, address, isServer: true, config, clock, apis, wasHealthySince: () => false, keepsResults };
}

/** @param host.settings additional configuration in HCL. */
export function startClient(
  cluster: ServerCluster,
  host: { readonly name: string; readonly address: string; readonly settings: string; readonly isHealthy: boolean },
  tokens: Tokens,
): ClientAgent {
  const { name, address } = host;
  const config = configOf(name, `${host.settings}\n${aclConfig(tokens)}`);
  const clock = new ProcessClock(cluster.clock);
  const random = cluster.random.fork();
  const common = { clock, random, logger, metrics, problems: new RecordingProblems(), memberCount: () => 6 };
  const lookups = createClientLookups({
    ...common,
    config: () => config,
    callServer: cluster.rpc.callerOf({ address, clock }),
    pool: { forget: (server) => cluster.rpc.close({ address, clock }, server.address) },
    dial: () => Promise.reject(new Error('snapshots through a client are not simulated')),
    onServerUp: () => sync.serversChanged(),
  });
  const { router, view, cache } = lookups;

  const stateOptions = { checkUpdateIntervalMs: 0, discardCheckOutput: false };
  const state = new LocalState({ clock, random, options: stateOptions, onDirty: () => sync.trigger() });
  const node = () => ({ ID: '', Node: name, Address: address, Datacenter: 'dc1', TaggedAddresses: {}, Meta: {} });
  const acl = { user: () => tokens.host, files: () => '', agent: () => tokens.host, accessorOf: lookups.accessorOf };
  const sync: AntiEntropy = new AntiEntropy({ ...common, state, caller: view, node, acl, isLimited: () => false });
  lookups.setLocalHost({ state, node, tokenOf: () => tokens.host, dnsToken: () => tokens.reader });
  const registration = { token: '', origin: 'registrator' } as const;
  const indexes = { CreateIndex: 0, ModifyIndex: 0 };
  state.setService({
    ...registration,
    service: { ...emptyService, ...indexes, ID: 'app', Service: 'app', Address: address },
  });
  // The host may not register this instance, so a result that contains it was never committed.
  const forbidden = { ...emptyService, ...indexes, ID: 'web', Service: 'web', Address: '10.66.0.1' };
  if (tokens !== noTokens) state.setService({ ...registration, service: forbidden });
  const statusOf = (isHealthy: boolean): string => (isHealthy ? 'passing' : 'critical');
  const check = {
    Node: name,
    CheckID: 'app',
    Name: 'app',
    ServiceID: 'app',
    ServiceName: 'app',
    Status: statusOf(host.isHealthy),
  };
  state.setCheck({
    ...registration,
    check: {
      ...check,
      Notes: '',
      Output: '',
      Type: '',
      ServiceTags: null,
      Definition: {},
      ...indexes,
    } satisfies HealthCheck,
    definition: undefined,
  });

  const cacheGeneration = new CacheGeneration({
    isEnabled: () => true,
    canServeReads: () => false,
    ofViewedService: (read) => view.generationOf(read),
  });
  const cachedCaller = view.dnsCaller(cache.asCaller(() => config.dns.cacheMaxAgeMs));
  const dns = { caller: view.dnsCaller(), cachedCaller, cacheGeneration };
  let healthyUntilMs = host.isHealthy ? Infinity : -Infinity;
  lookups.start();
  sync.start();
  return {
    name,
    address,
    isServer: false,
    config,
    clock,
    apis: new LookupApis({ config, token: tokens.reader, clock, random, http: { caller: view, cache }, dns }),
    memberChanged: (member) => {
      const server = parseConsulServer(member)!;
      if (member.Status === memberStatus.alive) router.addServer(server);
      else router.removeServer(server);
    },
    setHealthy: (isHealthy) => {
      healthyUntilMs = isHealthy ? Infinity : Math.min(healthyUntilMs, clock.monotonicMs());
      state.updateCheck('app', statusOf(isHealthy), '');
    },
    keepsResults: () => true,
    wasHealthySince: (ms) => healthyUntilMs >= ms,
  };
}
