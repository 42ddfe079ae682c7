/**
 * The agent's composition root. It loads the configuration, creates the components with their real platform
 * dependencies, connects them and passes them to the lifecycle.
 */
import { hostname } from 'node:os';
import { join } from 'node:path';
import { type CheckTls, createChecks } from '../checks/index.ts';
import {
  agentFlags,
  type Config,
  ConfigError,
  debuggingConfig,
  type LoadedConfig,
  parseFlags,
} from '../config/index.ts';
import { createDnsServer } from '../dns/index.ts';
import { ecsTaskAddresses, resolveJoinAddresses, sourceWarnings } from '../environment/index.ts';
import { createHttpServer } from '../http/index.ts';
import type { Clock, DockerEngine, Logger, Metrics } from '../interfaces/index.ts';
import { compatibleVersion, portolanRevision, portolanVersion, Validity } from '../lib/index.ts';
import { unmeasuredCoordinate } from '../model/index.ts';
import { containedClock } from '../platform/contained-clock.ts';
import { DockerodeEngine } from '../platform/docker/dockerode-engine.ts';
import { engineEndpoint } from '../platform/docker/endpoint.ts';
import { createProbePorts, requestOverHttp } from '../platform/environment-probes.ts';
import { openAppendFile } from '../platform/fs/append-file.ts';
import { readConfig, readingConfig } from '../platform/fs/config-sources.ts';
import { lockDataDirectory } from '../platform/fs/data-directory-lock.ts';
import { openDataDirectory } from '../platform/fs/data-directory.ts';
import { nodeDisk } from '../platform/fs/disk.ts';
import { storeScript } from '../platform/fs/script-file.ts';
import { readHostId } from '../platform/host-id.ts';
import { createLogger, type LogSystem } from '../platform/log/logger.ts';
import { openTelemetry } from '../platform/metrics/telemetry.ts';
import { resolveHost } from '../platform/net/resolve-host.ts';
import { systemRoots } from '../platform/net/system-roots.ts';
import { TcpNetwork } from '../platform/net/tcp-network.ts';
import { createTlsClient, createTlsServer } from '../platform/net/tls-streams.ts';
import { UdpNetwork } from '../platform/net/udp-network.ts';
import { SystemProcessRunner } from '../platform/process-runner.ts';
import { SystemClock } from '../platform/system-clock.ts';
import { SystemRandom } from '../platform/system-random.ts';
import { notifyReady } from '../platform/systemd-notify.ts';
import { uiDirectory } from '../platform/ui-directory.ts';
import {
  createRegistrator,
  type RegistrationBackend,
  type Registrator,
  validateRegistratorOptions,
} from '../registrator/index.ts';
import { AgentCache } from './agent-cache.ts';
import { Agent } from './agent.ts';
import { openClientSide } from './cluster/client-role.ts';
import { CoordinateReports } from './cluster/coordinate-reports.ts';
import { Membership } from './cluster/membership.ts';
import { rpcTlsLimits } from './cluster/outgoing-rpc.ts';
import { RemoteExec } from './cluster/remote-exec.ts';
import { RetryJoin } from './cluster/retry-join.ts';
import type { ClusterSide } from './cluster/role.ts';
import { openServerSide } from './cluster/server-role.ts';
import { UserEvents } from './cluster/user-events.ts';
import {
  copiesPrimary,
  dnsOptions,
  httpListeners,
  httpOptions,
  inForce,
  localStateOptions,
  logLevelOf,
  registratorOptionsOf,
} from './component-options.ts';
import { logCrashes } from './crash-log.ts';
import { requireLogLevel, Settings } from './current-config.ts';
import { Lifecycle, type Parts } from './lifecycle.ts';
import { createAliasSource } from './local/alias-source.ts';
import { AntiEntropy } from './local/anti-entropy.ts';
import { CapturedTokens } from './local/captured-tokens.ts';
import { LocalState } from './local/local-state.ts';
import { Persistence } from './local/persistence.ts';
import { createLocalBackend } from './local/registrator-backend.ts';
import { Registry } from './local/registry.ts';
import { Timeline } from './local/timeline.ts';
import { NodeMeta } from './node-meta.ts';
import { agentAcl, tokensOf } from './security/acl.ts';
import { AutoEncrypt, serverHosts, signByServers } from './security/auto-encrypt.ts';
import { readTlsFiles } from './security/tls-files.ts';
import { AgentTokens } from './security/tokens.ts';
import { SignalHandler, takeSignals } from './signals.ts';
import { type Addresses, describeServiceAddress, findAddresses, registersPorts } from './startup/addresses.ts';
import { bannerLines } from './startup/banner.ts';
import { startAdvice } from './startup/error-hints.ts';
import { warnOfExposedApi } from './startup/exposed-api-warning.ts';
import { resolveNodeId } from './startup/node-id.ts';
import { PoolReach } from './startup/reachability-warning.ts';
import { watchEndpoint, Watches } from './watches.ts';

/** The process streams and environment that the agent uses. */
export interface AgentIo {
  readonly stdout: { write(data: string): unknown };
  readonly stderr: { write(data: string): unknown };
  readonly env: NodeJS.ProcessEnv;
  readonly isTTY: boolean;
}

type OnStarted = (role: { readonly copiesPrimary: boolean }) => void;

/**
 * Runs the agent until it exits.
 * @param argv the arguments after `agent`.
 * @param onStarted is called when the agent has started.
 * @returns the exit code.
 */
export async function runAgent(argv: readonly string[], io: AgentIo, onStarted?: OnStarted): Promise<number> {
  // The source locations of the settings are dropped, because they take more memory than the settings.
  let loaded: Pick<LoadedConfig, 'config' | 'warnings'>;
  const parsed = parseFlags(agentFlags, argv);
  if (parsed.args.length > 0) {
    io.stderr.write(`==> Unexpected extra arguments: [${parsed.args.join(' ')}]\n`);
    return 1;
  }
  const paths = parsed.given
    .filter(({ name }) => name === 'config-file' || name === 'config-dir')
    .map(({ text }) => text);
  try {
    loaded = readAtStart(parsed.values, paths);
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    io.stderr.write(`==> ${error.message}\n`);
    // The hint appears only on a terminal, so that scripts get Consul's exact message.
    if (io.isTTY && error.message === 'data_dir cannot be empty') {
      io.stderr.write('    To try it out: -dev. To keep data: -data-dir=FOLDER\n');
    }
    return 1;
  }
  try {
    const read = (): Iterator<void, LoadedConfig> => readingConfig(parsed.values, paths);
    // The lock precedes the logger, because the log file can be in the data directory.
    const lock = loaded.config.dataDir === null ? undefined : await lockDataDirectory(loaded.config.dataDir);
    if (lock?.warning !== undefined) loaded = { ...loaded, warnings: [...loaded.warnings, lock.warning] };
    const code = await new RunningAgent(loaded, read, io, onStarted).run();
    // After an exception, components can still be writing, so the lock is kept until the process exits.
    lock?.release();
    return code;
  } catch (error) {
    io.stderr.write(`==> ${error instanceof Error ? error.message : String(error)}\n`);
    const fix = startAdvice(error, loaded.config);
    if (fix !== undefined) io.stderr.write(`    ${fix}\n`);
    return 1;
  }
}

/** @throws ConfigError */
function readAtStart(...sources: Parameters<typeof readConfig>): Pick<LoadedConfig, 'config' | 'warnings'> {
  const loaded = readConfig(...sources);
  requireLogLevel(loaded);
  return { config: loaded.config, warnings: loaded.warnings };
}

/** One run of the agent, from start to exit. */
class RunningAgent {
  readonly #io: AgentIo;
  readonly #onStarted: OnStarted | undefined;
  readonly #warnings: readonly string[];
  readonly #settings: Settings;
  readonly #systemClock = new SystemClock();
  /** Logs the exceptions of its timers. Only Raft and the log itself use the system clock directly. */
  readonly #clock: Clock;
  readonly #random = new SystemRandom();
  readonly #log: LogSystem;
  readonly #logger: Logger;
  readonly #lifecycle: Lifecycle;

  constructor(
    loaded: Pick<LoadedConfig, 'config' | 'warnings'>,
    read: () => Iterator<void, LoadedConfig>,
    io: AgentIo,
    onStarted?: OnStarted,
  ) {
    this.#io = io;
    this.#onStarted = onStarted;
    this.#settings = new Settings(loaded.config, read);
    this.#warnings = loaded.warnings;
    const { log } = loaded.config;
    this.#log = createLogger({
      level: logLevelOf(log.level),
      json: log.json,
      stdout: { write: (text) => io.stdout.write(text), isTTY: io.isTTY },
      clock: this.#systemClock,
      ...(log.file === ''
        ? {}
        : {
            file: {
              path: log.file,
              rotateBytes: log.rotateBytes,
              rotateMs: log.rotateDurationMs,
              filesMax: log.rotateMaxFiles,
            },
          }),
    });
    this.#logger = this.#log.logger;
    this.#clock = containedClock(this.#systemClock, this.#logger);
    this.#lifecycle = new Lifecycle({
      settings: this.#settings,
      logger: this.#logger,
      clock: this.#clock,
      setLogLevel: (level) => this.#log.setLevel(level),
      httpOptions: (config) => httpOptions(config, uiDirectory),
      say: (line) => {
        if (!this.#settings.config.log.json) io.stdout.write(`${line}\n`);
      },
    });
  }

  /** @returns the exit code */
  async run(): Promise<number> {
    const parts = await this.#assemble();
    const { addresses } = parts;
    this.#banner(parts.nodeId, addresses);
    for (const warning of this.#warnings) this.#logger.warn(warning);
    warnOfExposedApi(this.#settings.config, this.#logger);
    for (const { text, fix } of sourceWarnings(addresses.facts, addresses.advertise.rungs)) {
      this.#logger.warn(text, { fix });
    }
    const letSignalsGo = takeSignals(parts.signals);
    const letCrashesGo = logCrashes(process, this.#logger);
    try {
      return await this.#lifecycle.run(parts);
    } finally {
      letCrashesGo();
      letSignalsGo();
      this.#log.close();
    }
  }

  /** Creates and connects all components without starting them. */
  async #assemble(): Promise<Parts & { readonly nodeId: string }> {
    const config = this.#settings.config;
    const clock = this.#clock;
    const random = this.#random;
    const logger = this.#logger;
    const telemetry = openTelemetry(config.telemetry, clock, logger);
    const { metrics } = telemetry.system;

    const files = config.dataDir === null ? undefined : await openDataDirectory(config.dataDir);
    const hostId = config.disableHostNodeId ? undefined : await readHostId();
    const nodeId = await resolveNodeId(config.nodeId ?? '', files, random, hostId);

    const engines = this.#engines(metrics);
    const probes = createProbePorts(clock, engines[0] ?? null);
    const addresses = await findAddresses(config, probes, logger);
    const { nodeAddress } = addresses;
    const poolReach = new PoolReach(addresses, registersPorts(config), logger);

    const nodeMeta = new NodeMeta({
      given: () => this.#settings.config.nodeMeta,
      version: compatibleVersion,
      onChange: () => sync.nodeInfoChanged(),
    });
    const validity = new Validity({
      isOn: () => this.#settings.config.performance.rememberAnswers,
      answersReads: (allowStale) => side.answersReads(allowStale),
      ...(config.acl.enabled ? { rights: () => side.rightsEdition() } : {}),
    });
    const tokens = new AgentTokens({
      configured: tokensOf(config),
      files: config.acl.enableTokenPersistence ? files : undefined,
      logger,
      onChange: validity.allChanged,
    });
    this.#log.hide(() => [
      ...tokens.secrets,
      this.#settings.config.acl.tokens.master,
      ...Object.values(this.#settings.config.acl.tokens.containers),
      this.#settings.config.gossip.encrypt,
    ]);
    const tlsSettings = {
      identity: () => {
        const ca = [...this.#settings.tlsFiles.ca, ...side.trustedRoots()].join('\n');
        const own = { ca, cert: this.#settings.tlsFiles.cert, key: this.#settings.tlsFiles.key };
        const signed = autoEncrypt?.identity;
        return signed === undefined ? own : { ...signed, ca: `${own.ca}\n${signed.ca}` };
      },
      ...rpcTlsLimits(config),
    };
    const streams = new TcpNetwork();
    // A server connects only to servers, and the mesh CA cannot vouch for those.
    const configuredIdentity = () => ({ ...this.#settings.tlsFiles, ca: this.#settings.tlsFiles.ca.join('\n') });
    const tlsClient = createTlsClient(
      config.server.enabled && config.tls.verifyServerHostname
        ? { ...tlsSettings, identity: configuredIdentity }
        : tlsSettings,
    );
    const fail = (error: Error): void => {
      logger.error('cannot go on; the next start takes up what is on the disk', { error });
      this.#lifecycle.exit(1);
    };
    const joinPorts = { ...probes, logger };
    const discover = (entry: string): Promise<readonly string[]> => resolveJoinAddresses(entry, joinPorts);
    const autoEncrypt = config.autoEncrypt.tls
      ? new AutoEncrypt({
          nodeName: config.nodeName,
          datacenter: config.datacenter,
          dnsNames: config.autoEncrypt.dnsSan,
          ipAddresses: config.autoEncrypt.ipSan,
          servers: async () => {
            const entries = await Promise.all([...config.join.start, ...config.join.retry].map(discover));
            return serverHosts(entries.flat(), resolveHost);
          },
          sign: signByServers(config, { clock, streams, tls: tlsClient }),
          token: () => tokens.agent,
          clock,
          random,
          logger,
        })
      : undefined;
    /** The membership is created after the role, which needs a reference to it. */
    const made: { membership?: Membership } = {};
    const side: ClusterSide = config.server.enabled
      ? await openServerSide({
          config,
          nodeId,
          address: nodeAddress,
          version: compatibleVersion,
          replicationToken: () => tokens.replication,
          membership: () => made.membership,
          clock,
          raftClock: this.#systemClock,
          random,
          logger,
          metrics,
          streams,
          http: requestOverHttp,
          files: config.devMode ? undefined : files,
          tls: { client: tlsClient, server: this.#settings.tlsFiles.cert === '' ? null : createTlsServer(tlsSettings) },
          ca: () => this.#settings.tlsFiles.ca,
          disk: config.devMode || config.dataDir === null ? undefined : nodeDisk(config.dataDir),
          onClusterChange: validity.clusterChanged,
          onFailure: fail,
        })
      : openClientSide({
          config: () => this.#settings.config,
          clock,
          random,
          logger,
          metrics,
          streams,
          tls: tlsClient,
          autoEncrypt,
          memberCount: () => membership.memberCount,
          onServerUp: () => sync.serversChanged(),
        });
    const journals = config.devMode ? null : config.dataDir;
    const membership = await Membership.create(
      config,
      {
        nodeName: config.nodeName,
        nodeId,
        version: compatibleVersion,
        advertise: nodeAddress,
        advertiseWan: config.addresses.advertiseWan ?? nodeAddress,
      },
      {
        onMembers: (event, pool) => {
          side.membersChanged(event, pool);
          if (pool === 'lan') nodeMeta.membersChanged(event.members);
          poolReach.membersChanged(event);
        },
        onUserEvent: (message) => events.receive(message),
        onNewLeader: (leader) => {
          logger.info('New leader elected', { leader });
          sync.serversChanged();
        },
      },
      {
        clock,
        random,
        logger,
        metrics,
        datagrams: new UdpNetwork(),
        streams,
        resolve: resolveHost,
        files,
        openJournal: journals === null ? undefined : (path) => openAppendFile(join(journals, path)),
      },
    );
    made.membership = membership;

    const cache = new AgentCache({
      caller: side.caller,
      ...(config.acl.enabled ? { resolveToken: async (secret: string) => await side.resolveToken(secret) } : {}),
      clock,
      random,
      metrics,
      limits: () => this.#settings.config.cache,
      defaultQueryTimeMs: config.defaultQueryTimeMs,
      maxQueryTimeMs: config.maxQueryTimeMs,
    });
    const timeline = new Timeline(clock);
    const state = new LocalState({
      clock,
      random,
      options: localStateOptions(config),
      onDirty: () => sync.trigger(),
      onNews: (news) => timeline.hearLocal(news, (id) => state.services.get(id)?.service),
    });
    state.onChange(validity.agentChanged);
    const shell = this.#io.env.SHELL || '/bin/sh';
    const remoteExec = new RemoteExec({
      caller: side.caller,
      datacenter: config.datacenter,
      nodeName: config.nodeName,
      token: () => tokens.agent,
      clock,
      logger,
      processRunner: new SystemProcessRunner({ clock }),
      storeScript,
      shell,
      disabled: config.disableRemoteExec,
    });
    const events = new UserEvents({
      nodeName: config.nodeName,
      services: () => state.serviceRecords,
      caller: side.caller,
      random,
      logger,
      onRemoteExec: (event) => void remoteExec.handle(event),
    });
    const checks = createChecks({
      clock,
      random,
      logger,
      metrics,
      processRunner: new SystemProcessRunner({ clock }),
      docker: () => engines[0],
      aliasSource: createAliasSource({
        state,
        caller: side.caller,
        datacenter: config.datacenter,
        clock,
        token: () => tokens.user,
      }),
      options: {
        outputMaxSize: config.checkOutputMaxSize,
        discardOutput: config.discardCheckOutput,
        tls: { ...(config.tls.forChecks ? checkTls(config) : {}), roots: () => systemRoots(this.#io.env) },
      },
      onStatus: (id, status, output) => registry.checkSays(id, status, output),
    });
    const capturedTokens = new CapturedTokens(() => tokens.user);
    const sync = new AntiEntropy({
      state,
      caller: capturedTokens.withFallback(side.caller),
      node: () => ({
        ID: nodeId,
        Node: config.nodeName,
        Address: nodeAddress,
        Datacenter: config.datacenter,
        TaggedAddresses: taggedAddresses(config, nodeAddress),
        Meta: nodeMeta.current,
      }),
      clock,
      random,
      logger,
      acl: {
        user: () => tokens.user,
        files: () => tokens.files,
        agent: () => tokens.agent,
        accessorOf: (token) => side.accessorOf(token),
      },
      memberCount: () => membership.memberCount,
      isLimited: () => this.#settings.config.limits.rpcRate > 0,
    });
    const coordinateReports = new CoordinateReports({
      caller: side.caller,
      datacenter: config.datacenter,
      nodeName: config.nodeName,
      token: () => tokens.agent,
      accessorOf: (token) => side.accessorOf(token),
      coordinate: () => membership.coordinate ?? unmeasuredCoordinate,
      memberCount: () => membership.memberCount,
      clock,
      random,
      logger,
    });
    const registry = new Registry({
      state,
      checks,
      antiEntropy: sync,
      capturedTokens,
      persistence: files && new Persistence({ files, clock, logger }),
      clock,
      logger,
      options: {
        nodeName: config.nodeName,
        scripts: { fromApi: config.enableRemoteScriptChecks, fromFiles: config.enableLocalScriptChecks },
        sidecarPorts: { min: config.ports.sidecarMin, max: config.ports.sidecarMax },
      },
    });
    const registrators = this.#registrators(engines, addresses, createLocalBackend(state, registry), timeline, metrics);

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
          server: side,
        }),
        registrator: {
          settings: config.registrator,
          hostAddress: () => addresses.hostAddress.current,
          engines: registrators,
        },
        timeline,
        debuggingConfig: () =>
          debuggingConfig(inForce(config, this.#settings.config), {
            nodeId,
            advertise: addresses.nodeAddress,
            advertiseWan: config.addresses.advertiseWan ?? addresses.nodeAddress,
            tagged: taggedAddresses(config, addresses.nodeAddress),
          }),
        nodeMeta: () => nodeMeta.current,
        clusterStats: () => side.stats(),
        metrics: telemetry.system.snapshot,
        onMetrics: telemetry.system.onInterval,
        prometheusMetrics: telemetry.system.prometheus,
        subscribeLog: this.#log.subscribe,
        reload: () => this.#lifecycle.reload(parts),
        leave: async () => {
          signals.leave();
          // The response confirms that the leave was announced. The listener sends it before it closes.
          await this.#lifecycle.saidGoodbye();
        },
      },
    );
    const http = createHttpServer({
      caller: side.caller,
      snapshots: side.snapshots,
      cache,
      agent,
      options: httpOptions(config, uiDirectory),
      validity,
      clock,
      random,
      logger: logger.named('http'),
      metrics,
    });
    const dns = createDnsServer({
      caller: side.caller,
      cachedCaller: cache.asCaller(() => this.#settings.config.dns.cacheMaxAgeMs),
      token: () => tokens.dns,
      options: dnsOptions(config),
      validity,
      clock,
      random,
      logger: logger.named('dns'),
      metrics,
    });
    const watches = new Watches({
      clock,
      logger: logger.named('watch'),
      processRunner: new SystemProcessRunner({ clock }),
      endpoint: () => watchEndpoint(httpListeners(config)),
      shell,
    });
    const signals = new SignalHandler({
      logger,
      clock,
      policy: { skipLeaveOnInterrupt: config.skipLeaveOnInterrupt, leaveOnTerminate: config.leaveOnTerminate },
      actions: {
        reload: () => this.#lifecycle.reload(parts),
        leave: () => this.#lifecycle.shutDown(parts, 'leave'),
        exit: (code) => this.#lifecycle.exit(code),
        abort: (code) => {
          this.#log.close();
          process.exit(code);
        },
      },
    });

    const parts = {
      nodeId,
      addresses,
      poolReach,
      telemetry,
      validity,
      tokens,
      side,
      membership,
      cache,
      state,
      sync,
      coordinateReports,
      registry,
      remoteExec,
      watches,
      http,
      dns,
      signals,
      joins: this.#retryJoins(membership, discover),
      registrators,
      ready: () => {
        this.#onStarted?.({ copiesPrimary: copiesPrimary(config) });
        return notifyReady({ logger, variables: this.#io.env });
      },
    };
    return parts;
  }

  /** Creates the `retry_join` loops of both pools without starting them. */
  #retryJoins(membership: Membership, discover: (entry: string) => Promise<readonly string[]>): readonly RetryJoin[] {
    const retryJoin = (cluster: 'LAN' | 'WAN', entries: readonly string[], intervalMs: number, retriesMax: number) =>
      new RetryJoin({
        cluster,
        entries,
        intervalMs,
        retriesMax,
        discover,
        join: (addresses) => membership.join(addresses, { wan: cluster === 'WAN' }),
        onExhausted: () => this.#lifecycle.exit(1),
        clock: this.#clock,
        logger: this.#logger,
      });
    const { retry, retryIntervalMs, retryMax, retryWan, retryIntervalWanMs, retryMaxWan } = this.#settings.config.join;
    return [
      retryJoin('LAN', retry, retryIntervalMs, retryMax),
      ...(membership.wan === undefined ? [] : [retryJoin('WAN', retryWan, retryIntervalWanMs, retryMaxWan)]),
    ];
  }

  #engines(metrics: Metrics): readonly DockerEngine[] {
    const { enabled, dockerHosts } = this.#settings.config.registrator;
    // Docker checks need an engine whether or not containers are watched.
    const urls = dockerHosts.length > 0 && enabled !== false ? dockerHosts : [dockerHosts[0]];
    return urls.map(
      (url) =>
        new DockerodeEngine({
          endpoint: engineEndpoint(this.#io.env, url),
          clock: this.#clock,
          random: this.#random,
          logger: this.#logger.named('docker'),
          metrics,
        }),
    );
  }

  #registrators(
    engines: readonly DockerEngine[],
    { facts, hostAddress }: Addresses,
    backend: RegistrationBackend,
    timeline: Timeline,
    metrics: Metrics,
  ): readonly Registrator[] {
    if (this.#settings.config.registrator.enabled === false) return [];
    const options = registratorOptionsOf(this.#settings.config, {
      hostname: hostname(),
      hostAddress: () => hostAddress.current,
      ownContainerIds: facts.container.inContainer ? facts.container.candidates.map(({ id }) => id) : [],
    });
    const problems = validateRegistratorOptions(options);
    if (problems.length > 0) throw new Error(`registrator: ${problems.join(' ')}`);
    return engines.map((engine) =>
      createRegistrator({
        engine,
        backend,
        options,
        clock: this.#clock,
        random: this.#random,
        logger: this.#logger.named('registrator'),
        metrics,
        onEngineEvent: (event) => timeline.hearEngine(event),
        onEngineUp: () => hostAddress.engineAnswers(),
        taskAddress: ecsTaskAddresses({ clock: this.#clock, http: requestOverHttp }, () => [hostAddress.current.ipv4]),
      }),
    );
  }

  #banner(nodeId: string, { nodeAddress, hostAddress }: Addresses): void {
    const config = this.#settings.config;
    if (config.log.json) return;
    const { http, https, dns, serfLan, serfWan } = config.ports;
    const lines = bannerLines({
      version: `${portolanVersion} (Consul ${compatibleVersion} compatible)`,
      nodeId,
      nodeName: config.nodeName,
      datacenter: config.datacenter,
      isServer: config.server.enabled,
      bootstrap: config.server.bootstrap,
      clientAddresses: config.addresses.client,
      ports: { http, https, grpc: -1, dns, serfLan, serfWan },
      clusterAddress: nodeAddress,
      serviceAddress: describeServiceAddress(config, hostAddress.current),
      gossipEncrypted: config.gossip.encrypt !== '',
      tlsOutgoing: config.tls.verifyOutgoing,
      tlsIncoming: config.tls.verifyIncoming,
      autoEncryptTls: config.autoEncrypt.tls || config.autoEncrypt.allowTls,
    });
    this.#io.stdout.write(`${lines.join('\n')}\n`);
  }
}

/** Returns the agent's CA and certificate, for checks of services that require a client certificate. */
function checkTls(config: Config): CheckTls {
  const { ca, cert, key } = readTlsFiles(config);
  return { ...(ca.length === 0 ? {} : { ca: [...ca] }), ...(cert === '' ? {} : { cert, key }) };
}

/** Returns the configured tagged addresses, overridden by `lan`, `wan` and their IPv4 and IPv6 variants. */
function taggedAddresses(config: Config, address: string): Readonly<Record<string, string>> {
  const { tagged, advertiseIpv4, advertiseIpv6, advertiseWan, advertiseWanIpv4 } = config.addresses;
  const wan = advertiseWan ?? address;
  const family = (ip: string): string => (ip.includes(':') ? 'ipv6' : 'ipv4');
  return {
    ...tagged,
    lan: address,
    [`lan_${family(address)}`]: address,
    wan,
    [`wan_${family(wan)}`]: wan,
    ...(advertiseIpv4 === null ? {} : { lan_ipv4: advertiseIpv4 }),
    ...(advertiseIpv6 === null ? {} : { lan_ipv6: advertiseIpv6 }),
    ...(advertiseWanIpv4 === null ? {} : { wan_ipv4: advertiseWanIpv4 }),
  };
}
