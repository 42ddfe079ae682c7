/** Builds the response of `/v1/agent/self` from the agent's own state, without a server. */
import os from 'node:os';
import type { Config } from '../base/config/index.ts';
import type { AgentSelf } from '../http/index.ts';
import { compatibleVersion, portolanRevision } from '../base/lib/index.ts';
import type { Membership } from './cluster/membership.ts';
import type { LocalState } from './local/local-state.ts';

interface AgentParts {
  readonly config: Config;
  readonly nodeId: string;
  readonly state: LocalState;
  readonly membership: Membership;
  readonly debugConfig: Generator<void, AgentSelf['DebugConfig']>;
  readonly nodeMeta: AgentSelf['Meta'];
  /** The `consul` section of the `info` command's output, and on a server also the `raft` section. */
  readonly clusterStats: AgentSelf['Stats'];
}

/** The generator yields so that the event loop can run. */
export function* describeAgent(parts: AgentParts): Generator<void, AgentSelf> {
  const { config, nodeId, membership } = parts;
  return {
    Config: {
      Datacenter: config.datacenter,
      NodeName: config.nodeName,
      NodeID: nodeId,
      Revision: portolanRevision,
      Server: config.server.enabled,
      Version: compatibleVersion,
    },
    DebugConfig: yield* parts.debugConfig,
    Coord: membership.coordinate,
    Member: membership.self,
    Stats: yield* collectStats(parts),
    Meta: parts.nodeMeta,
    // `SupportedProxies` is empty, because this agent cannot configure any proxy even if the gRPC port is set.
    ...(config.ports.grpc > 0 ? { xDS: { SupportedProxies: {} } } : {}),
  };
}

function* collectStats({ state, membership, clusterStats }: AgentParts): Generator<void, AgentSelf['Stats']> {
  let ttls = 0;
  let monitors = 0;
  for (const { definition } of state.checks.values()) {
    if (definition?.ttlMs) ttls++;
    if (definition?.scriptArgs && !definition.dockerContainerId) monitors++;
    yield;
  }
  const { lan, wan } = membership;
  return {
    agent: {
      check_monitors: String(monitors),
      check_ttls: String(ttls),
      checks: String(state.checks.size),
      services: String(state.services.size),
    },
    build: { prerelease: '', revision: portolanRevision, version: compatibleVersion },
    ...clusterStats,
    runtime: {
      arch: process.arch === 'x64' ? 'amd64' : process.arch,
      cpu_count: String(os.cpus().length),
      // Node.js has no goroutines, so this field reports the number of the event loop's open handles and requests.
      goroutines: String(process.getActiveResourcesInfo().length),
      max_procs: String(os.availableParallelism()),
      os: process.platform,
      version: `node${process.versions.node}`,
    },
    serf_lan: lan.stats,
    ...(wan === undefined ? {} : { serf_wan: wan.stats }),
  };
}
