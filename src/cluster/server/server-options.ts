/** The configuration and dependencies of a server. */
import type {
  Clock,
  Disk,
  FileStore,
  HttpClient,
  Logger,
  MemoryGuard,
  Metrics,
  ProblemReporter,
  Random,
} from '../../base/interfaces/index.ts';
import type { AutopilotConfig, ConfigEntryBody } from '../../base/model/index.ts';
import type { StateStore } from '../state/index.ts';
import type { AclSettings, RemoteAclSettings } from './acl/index.ts';
import type { CaSettings } from './ca/ca-config.ts';
import type { Cluster } from './cluster-interface.ts';
import type { AutoEncryptSettings } from './endpoints/auto-encrypt.ts';
import type { KeyringOperation } from './endpoints/keyring.ts';
import type { BroadcastEvent } from './endpoints/user-event.ts';
import type { LanServers } from './lan-servers.ts';
import type { Consensus } from './log/command-log.ts';

export interface ServerOptions {
  readonly datacenter: string;
  /** The datacenter where global data is written (`primary_datacenter`). Defaults to this datacenter. */
  readonly primaryDatacenter?: string;
  /** The replication settings of a secondary datacenter. */
  readonly replication?: {
    /** Whether tokens are replicated too (`acl.enable_token_replication`). */
    readonly tokens: boolean;
    /** Returns the replication token (`acl.tokens.replication`), or "" if there is none. */
    readonly token: () => string;
  };
  readonly nodeName: string;
  /** UUID of this node. */
  readonly nodeId: string;
  /** The advertised address of this server, without a port. */
  readonly address: string;
  /** The RPC port, as registered in the `consul` service. */
  readonly serverPort: number;
  /** The compatible Consul version, as registered in the `consul` service. */
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly problems?: ProblemReporter;
  /**
   * The table of this datacenter's servers, which this server keeps up to date. Pass it in to share it with Raft, which
   * uses it to look up server addresses.
   */
  readonly lan?: LanServers;
  /** The state store to which `log` applies commands. */
  readonly store: StateStore;
  readonly log: Consensus;
  /** Access to the other members. It is omitted for a standalone server. */
  readonly cluster?: Cluster;
  /**
   * The number of servers to wait for before the first election (`bootstrap_expect`). 1 creates a single-server cluster
   * (`bootstrap`). The default, 0, waits to be added to an existing cluster.
   */
  readonly bootstrapExpect?: number;
  /** Whether autopilot keeps a dead voter until it is replaced, if `autopilot.min_quorum` is not set. */
  readonly awaitsReplacements?: boolean;
  /** How long calls wait for a leader, in ms (`performance.rpc_hold_timeout`). The default is 7 s. */
  readonly rpcHoldTimeoutMs?: number;
  /**
   * Enables certificate requests from clients that have none yet (`auto_encrypt.allow_tls`). Without it, they are
   * rejected.
   */
  readonly autoEncrypt?: AutoEncryptSettings;
  /** The domain in the certificate name of servers, `server.<dc>.<domain>`. The default is `consul`. */
  readonly domain?: string;
  /**
   * The ACL settings. ACLs are disabled by default. `remote` configures the resolution of tokens through the primary
   * datacenter.
   */
  readonly acl?: AclSettings & { readonly remote?: RemoteAclSettings };
  /** The client for requests to identity providers. Without it, only auth methods that need no network access work. */
  readonly http?: HttpClient;
  /** The data directory, where an operator can put the ACL bootstrap reset file. */
  readonly files?: FileStore;
  /** The data directory, into which a restore unpacks its archive. Without it, the archive is unpacked in memory. */
  readonly disk?: Disk | undefined;
  /** Decides whether writes and restores fit into memory. Without it, all are accepted. */
  readonly memory?: MemoryGuard;
  /** The wait time of a blocking query that specifies none, in ms. The default is 5 min. */
  readonly defaultQueryTimeMs?: number;
  /** The maximum wait time of a blocking query, in ms. The default is 10 min. */
  readonly maxQueryTimeMs?: number;
  /** Whether the server acts as the Connect certificate authority (`connect.enabled`). */
  readonly connectEnabled?: boolean;
  /** The initial CA settings (`connect.ca_config`), with the field names of the HTTP API. */
  readonly connectSettings?: CaSettings;
  /**
   * Whether the Connect CA's root certificate is created on first use instead of by the first leader. A server
   * that keeps its state only in memory sets this option, unless `auto_encrypt.allow_tls` is enabled.
   */
  readonly lazyConnectRoot?: boolean;
  /** The initial autopilot settings. The first leader writes them to the state, where operators can change them. */
  readonly autopilot?: Omit<AutopilotConfig, 'CreateIndex' | 'ModifyIndex'>;
  /** The initial config entries (`config_entries.bootstrap`). The leader writes those that do not exist. */
  readonly configEntries?: readonly ConfigEntryBody[];
  /** Whether some initial entries were skipped. Others may then be invalid, which must not prevent leadership. */
  readonly hasSkippedConfigEntries?: boolean;
  /** The interval of the leader's server health polls, in ms. The default is 2 s. */
  readonly serverHealthIntervalMs?: number;
  /** Runs keyring operations on the gossip pools. Without it, gossip is reported as unencrypted. */
  readonly keyring?: KeyringOperation;
  /** Sends a user event to all members. Without it, events are discarded. */
  readonly broadcastEvent?: BroadcastEvent;
  /** The minimum session TTL, in ms. The default is 10 s. */
  readonly sessionTtlMinMs?: number;
  /** How long coordinate updates are collected before they are written, in ms. The default is 5 s. */
  readonly coordinatePeriodMs?: number;
  /** Discards coordinate updates and disables sorting by distance. */
  readonly disableCoordinates?: boolean;
}
