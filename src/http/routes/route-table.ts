/**
 * Declares the permission and the description of every HTTP route. A route without an entry does not compile and cannot
 * be registered. A route that makes one RPC call has the permission of that call.
 */
import {
  callPermissions as rpc,
  filteredBy,
  isPublic,
  type Permission,
  provenBy,
  requires,
} from '../../cluster/server/index.ts';

export type HttpMethod = 'GET' | 'PUT' | 'POST' | 'DELETE';

/**
 * The permission and the description of each HTTP method of a path pattern. If the pattern ends with a slash, `suffix`
 * names the path parameter that follows, such as `:node`.
 */
type Row = { readonly suffix?: string } & { readonly [M in HttpMethod]?: readonly [Permission, string] };

const aclRead = requires('acl:read');
const agentRead = requires('agent:read', 'this agent');
const agentWrite = requires('agent:write', 'this agent');
const serviceRead = requires('service:read', 'the service');
const serviceWrite = requires('service:write', 'the service');
const checkWrite = requires(['service:write', 'node:write'], "the check's service, or this node for a node check");
const profiling = requires('operator:read', 'without ACLs, enable_debug must be set');
const emptyList = isPublic('The list is always empty.');

/** The descriptions that several routes share. The manual has one row for routes with the same description and permission. */
const shared = {
  changeCheck: 'Registers, replaces or deregisters a check.',
  setTtlCheck:
    'Sets the status of a TTL check, and restarts its TTL. `update` reads the status and output from the body.',
  localHealth:
    'Returns status 200 for passing, 429 for warning or 503 for critical. For a name, the least healthy instance decides.',
  nodeServices: 'Returns a node with its services, by ID or as a list.',
  listChecks: 'Lists checks. The state is `passing`, `warning`, `critical` or `any`.',
  meshHealth: "Lists a service's mesh instances or ingress gateways with their checks.",
  changeSession: 'Creates, destroys or renews a session. Destroying it releases its locks.',
  readSessions: 'Returns sessions.',
  changeQuery: 'Creates, updates or deletes a prepared query.',
  changeToken: 'Creates, updates or deletes a token. Append `/clone` to an update to copy it.',
  readPolicies: 'Returns policies.',
  changePolicy: 'Creates, updates or deletes a policy.',
  readTemplates: 'Returns policy templates, or the rules that one generates.',
  readRoles: 'Returns roles.',
  changeRole: 'Creates, updates or deletes a role.',
  readAuthMethods: 'Returns auth methods.',
  changeAuthMethod: 'Creates, updates or deletes an auth method. A deletion includes its binding rules and tokens.',
  readBindingRules: 'Returns binding rules.',
  changeBindingRule: 'Creates, updates or deletes a binding rule.',
  manageLegacyTokens: 'Manages legacy tokens, which are deprecated.',
  translateRules: 'Translates legacy rules to the current syntax.',
  readIntentions: 'Returns all intentions, or the one from `?source=` to `?destination=`.',
  changeIntention: 'Creates, updates or deletes an intention.',
  caRoots: 'Lists the trusted root certificates.',
  caConfiguration: 'Returns or updates the CA configuration.',
  discoveryChain: 'Returns the compiled discovery chain. The body can have overrides.',
  snapshot: "Downloads or restores a snapshot. A restore replaces the cluster's data.",
  serverHealth: 'Returns the health of the servers. `health` has status 429 if one is unhealthy.',
  changeKeyring: 'Installs a gossip key on all members, makes it primary, or removes it.',
  emptyList: 'Returns an empty list, for newer clients.',
  registrationDetails:
    'Returns the [registration details](#registration-details) of all local containers, or of one by name or ID.',
  webUi: 'Serves the web UI, to which `/` redirects.',
  nodeDump: 'Returns nodes with their services and checks.',
  federationStates: 'Returns federation states.',
  processState: "Lists the profiles, V8's heap statistics, the active handles, or the command line without secrets.",
  cpuProfile: 'Records a `.cpuprofile` for `?seconds=`, by default 30, or 1 for `trace`.',
};

/** The routes by section of the manual and by path pattern. */
const sections = {
  Agent: {
    '/v1/agent/self': { GET: [agentRead, 'Describes the agent and its configuration.'] },
    '/v1/agent/host': {
      GET: [requires('operator:read'), "Describes the host's hardware and system."],
    },
    '/v1/agent/members': {
      GET: [filteredBy('node:read'), 'Lists the gossip members. `?wan=1` lists the WAN members.'],
    },
    '/v1/agent/metrics': {
      GET: [agentRead, 'Returns the metrics as JSON, or for Prometheus with `?format=prometheus`.'],
    },
    '/v1/agent/metrics/stream': { GET: [agentRead, 'Streams the metrics as JSON every ten seconds.'] },
    '/v1/agent/monitor': { GET: [agentRead, 'Streams the log at the level `?loglevel=`.'] },
    '/v1/agent/join/': {
      suffix: ':address',
      PUT: [agentWrite, 'Joins a cluster.'],
    },
    '/v1/agent/leave': { PUT: [agentWrite, 'Leaves the cluster and stops the agent.'] },
    '/v1/agent/force-leave/': {
      suffix: ':node',
      PUT: [
        requires('operator:write'),
        'Marks a failed node as left. `?prune` removes it from the member list, and `?wan` selects the WAN pool.',
      ],
    },
    '/v1/agent/reload': { PUT: [agentWrite, 'Reloads the configuration files.'] },
    '/v1/agent/maintenance': {
      PUT: [requires('node:write', 'this node'), "Sets the node's maintenance mode, with `?enable=` and `?reason=`."],
    },
    '/v1/agent/token/': {
      suffix: ':type',
      PUT: [agentWrite, "Sets the agent's default, agent, agent master or replication token."],
    },
  },
  'Local services and checks': {
    '/v1/agent/services': { GET: [filteredBy('service:read'), 'Lists the local services.'] },
    '/v1/agent/service/': { suffix: ':id', GET: [serviceRead, 'Returns a local service.'] },
    '/v1/agent/service/register': {
      PUT: [
        requires('service:write', 'every service that the request creates, replaces or is a proxy for'),
        'Registers or replaces a service and its checks.',
      ],
    },
    '/v1/agent/service/deregister/': {
      suffix: ':id',
      PUT: [serviceWrite, 'Deregisters a service and its checks.'],
    },
    '/v1/agent/service/maintenance/': {
      suffix: ':id',
      PUT: [serviceWrite, "Sets a service's maintenance mode, with `?enable=` and `?reason=`."],
    },
    '/v1/agent/checks': {
      GET: [
        filteredBy(['service:read', 'node:read'], "the check's service, or this node for a node check"),
        'Lists the local checks.',
      ],
    },
    '/v1/agent/check/register': { PUT: [checkWrite, shared.changeCheck] },
    '/v1/agent/check/deregister/': { suffix: ':id', PUT: [checkWrite, shared.changeCheck] },
    '/v1/agent/check/pass/': { suffix: ':id', PUT: [checkWrite, shared.setTtlCheck] },
    '/v1/agent/check/warn/': { suffix: ':id', PUT: [checkWrite, shared.setTtlCheck] },
    '/v1/agent/check/fail/': { suffix: ':id', PUT: [checkWrite, shared.setTtlCheck] },
    '/v1/agent/check/update/': {
      suffix: ':id',
      PUT: [checkWrite, shared.setTtlCheck],
    },
    '/v1/agent/health/service/id/': {
      suffix: ':id',
      GET: [serviceRead, shared.localHealth],
    },
    '/v1/agent/health/service/name/': {
      suffix: ':name',
      GET: [serviceRead, shared.localHealth],
    },
  },
  'Catalog and health': {
    '/v1/catalog/register': {
      PUT: [rpc['Catalog.Register'], 'Registers a node, service or check without an agent.'],
    },
    '/v1/catalog/deregister': {
      PUT: [rpc['Catalog.Deregister'], 'Removes a node, service or check.'],
    },
    '/v1/catalog/datacenters': { GET: [rpc['Catalog.ListDatacenters'], 'Lists the datacenters, nearest first.'] },
    '/v1/catalog/nodes': { GET: [rpc['Catalog.ListNodes'], 'Lists the nodes.'] },
    '/v1/catalog/services': { GET: [rpc['Catalog.ListServices'], 'Lists the service names and their tags.'] },
    '/v1/catalog/service/': {
      suffix: ':service',
      GET: [rpc['Catalog.ServiceNodes'], 'Lists the instances, healthy or not.'],
    },
    '/v1/catalog/connect/': {
      suffix: ':service',
      GET: [rpc['Catalog.ServiceNodes'], 'Lists the mesh proxies and mesh-native instances.'],
    },
    '/v1/catalog/node/': {
      suffix: ':node',
      GET: [rpc['Catalog.NodeServices'], shared.nodeServices],
    },
    '/v1/catalog/node-services/': {
      suffix: ':node',
      GET: [rpc['Catalog.NodeServiceList'], shared.nodeServices],
    },
    '/v1/catalog/gateway-services/': {
      suffix: ':gateway',
      GET: [rpc['Catalog.GatewayServices'], "Lists a gateway's services."],
    },
    '/v1/health/service/': {
      suffix: ':service',
      GET: [
        rpc['Health.ServiceNodes'],
        'Lists the instances with their checks. `?passing` selects those whose checks all pass.',
      ],
    },
    '/v1/health/node/': { suffix: ':node', GET: [rpc['Health.NodeChecks'], shared.listChecks] },
    '/v1/health/checks/': { suffix: ':service', GET: [rpc['Health.ServiceChecks'], shared.listChecks] },
    '/v1/health/state/': {
      suffix: ':state',
      GET: [rpc['Health.ChecksInState'], shared.listChecks],
    },
    '/v1/health/connect/': {
      suffix: ':service',
      GET: [rpc['Health.ServiceNodes'], shared.meshHealth],
    },
    '/v1/health/ingress/': {
      suffix: ':service',
      GET: [rpc['Health.ServiceNodes'], shared.meshHealth],
    },
  },
  'KV store and sessions': {
    '/v1/kv/': {
      suffix: ':key',
      GET: [
        requires('key:read', 'the key; the results of recurse and keys are filtered'),
        'Reads a key. `?raw` returns only the value, `?recurse` reads a prefix, and `?keys` lists the key names.',
      ],
      PUT: [
        rpc['KVS.Apply'],
        'Writes a key. `?cas=` writes only at that modify index; `?acquire=` and `?release=` lock and unlock it with a session.',
      ],
      DELETE: [rpc['KVS.Apply'], 'Deletes a key, or a prefix with `?recurse`.'],
    },
    '/v1/txn': { PUT: [rpc['Txn.Apply'], 'Runs KV and catalog operations atomically.'] },
    '/v1/session/create': { PUT: [rpc['Session.Apply'], shared.changeSession] },
    '/v1/session/destroy/': {
      suffix: ':id',
      PUT: [rpc['Session.Apply'], shared.changeSession],
    },
    '/v1/session/renew/': { suffix: ':id', PUT: [rpc['Session.Renew'], shared.changeSession] },
    '/v1/session/info/': { suffix: ':id', GET: [rpc['Session.Get'], shared.readSessions] },
    '/v1/session/node/': { suffix: ':node', GET: [rpc['Session.NodeSessions'], shared.readSessions] },
    '/v1/session/list': { GET: [rpc['Session.List'], shared.readSessions] },
  },
  'Prepared queries, events and coordinates': {
    '/v1/query': {
      GET: [rpc['PreparedQuery.List'], 'Lists the prepared queries.'],
      POST: [rpc['PreparedQuery.Apply'], shared.changeQuery],
    },
    '/v1/query/': {
      suffix: ':id',
      GET: [
        requires('query:read', "the query's name; execute needs no permission and filters the instances"),
        'Returns a prepared query. Append `/execute` to run it, or `/explain` to see how a template expands.',
      ],
      PUT: [rpc['PreparedQuery.Apply'], shared.changeQuery],
      DELETE: [rpc['PreparedQuery.Apply'], shared.changeQuery],
    },
    '/v1/event/fire/': { suffix: ':name', PUT: [rpc['Internal.EventFire'], 'Broadcasts a user event.'] },
    '/v1/event/list': { GET: [filteredBy('event:read'), "Lists this agent's recent user events."] },
    '/v1/coordinate/datacenters': {
      GET: [rpc['Coordinate.ListDatacenters'], 'Lists the WAN coordinates of all servers.'],
    },
    '/v1/coordinate/nodes': { GET: [rpc['Coordinate.ListNodes'], 'Lists the LAN coordinates.'] },
    '/v1/coordinate/node/': {
      suffix: ':node',
      GET: [rpc['Coordinate.Node'], "Returns a node's coordinates."],
    },
    '/v1/coordinate/update': { PUT: [rpc['Coordinate.Update'], "Sets a node's coordinate."] },
  },
  ACLs: {
    '/v1/acl/bootstrap': {
      PUT: [
        rpc['ACL.BootstrapTokens'],
        'Creates the first management token. The body can set its `BootstrapSecret`, a UUID.',
      ],
    },
    '/v1/acl/login': { POST: [rpc['ACL.Login'], 'Exchanges a bearer token, such as a JWT, for an ACL token.'] },
    '/v1/acl/logout': { POST: [rpc['ACL.Logout'], "Deletes the request's token, which must come from a login."] },
    '/v1/acl/replication': { GET: [rpc['ACL.ReplicationStatus'], 'Returns the status of ACL replication.'] },
    '/v1/acl/tokens': {
      GET: [
        rpc['ACL.TokenList'],
        'Lists the tokens, optionally by `?policy=`, `?role=`, `?authmethod=` or `?servicename=`.',
      ],
    },
    '/v1/acl/token': { PUT: [rpc['ACL.TokenSet'], shared.changeToken] },
    '/v1/acl/token/self': { GET: [provenBy('the token of the request'), "Returns the request's token."] },
    '/v1/acl/token/': {
      suffix: ':accessor',
      GET: [requires('acl:read', 'the secret needs acl:write'), 'Returns a token.'],
      PUT: [rpc['ACL.TokenSet'], shared.changeToken],
      DELETE: [rpc['ACL.TokenDelete'], shared.changeToken],
    },
    '/v1/acl/policies': { GET: [rpc['ACL.PolicyList'], shared.readPolicies] },
    '/v1/acl/policy': { PUT: [rpc['ACL.PolicySet'], shared.changePolicy] },
    '/v1/acl/policy/name/': { suffix: ':name', GET: [rpc['ACL.PolicyRead'], shared.readPolicies] },
    '/v1/acl/policy/': {
      suffix: ':id',
      GET: [rpc['ACL.PolicyRead'], shared.readPolicies],
      PUT: [rpc['ACL.PolicySet'], shared.changePolicy],
      DELETE: [rpc['ACL.PolicyDelete'], shared.changePolicy],
    },
    '/v1/acl/templated-policies': { GET: [aclRead, shared.readTemplates] },
    '/v1/acl/templated-policy/name/': { suffix: ':name', GET: [aclRead, shared.readTemplates] },
    '/v1/acl/templated-policy/preview/': {
      suffix: ':name',
      POST: [aclRead, shared.readTemplates],
    },
    '/v1/acl/roles': { GET: [rpc['ACL.RoleList'], shared.readRoles] },
    '/v1/acl/role': { PUT: [rpc['ACL.RoleSet'], shared.changeRole] },
    '/v1/acl/role/name/': { suffix: ':name', GET: [rpc['ACL.RoleRead'], shared.readRoles] },
    '/v1/acl/role/': {
      suffix: ':id',
      GET: [rpc['ACL.RoleRead'], shared.readRoles],
      PUT: [rpc['ACL.RoleSet'], shared.changeRole],
      DELETE: [rpc['ACL.RoleDelete'], shared.changeRole],
    },
    '/v1/acl/auth-methods': { GET: [rpc['ACL.AuthMethodList'], shared.readAuthMethods] },
    '/v1/acl/auth-method': { PUT: [rpc['ACL.AuthMethodSet'], shared.changeAuthMethod] },
    '/v1/acl/auth-method/': {
      suffix: ':name',
      GET: [rpc['ACL.AuthMethodRead'], shared.readAuthMethods],
      PUT: [rpc['ACL.AuthMethodSet'], shared.changeAuthMethod],
      DELETE: [rpc['ACL.AuthMethodDelete'], shared.changeAuthMethod],
    },
    '/v1/acl/binding-rules': { GET: [rpc['ACL.BindingRuleList'], shared.readBindingRules] },
    '/v1/acl/binding-rule': { PUT: [rpc['ACL.BindingRuleSet'], shared.changeBindingRule] },
    '/v1/acl/binding-rule/': {
      suffix: ':id',
      GET: [rpc['ACL.BindingRuleRead'], shared.readBindingRules],
      PUT: [rpc['ACL.BindingRuleSet'], shared.changeBindingRule],
      DELETE: [rpc['ACL.BindingRuleDelete'], shared.changeBindingRule],
    },
    '/v1/acl/create': { PUT: [rpc['ACL.Apply'], shared.manageLegacyTokens] },
    '/v1/acl/update': { PUT: [rpc['ACL.Apply'], shared.manageLegacyTokens] },
    '/v1/acl/destroy/': { suffix: ':id', PUT: [rpc['ACL.Apply'], shared.manageLegacyTokens] },
    '/v1/acl/clone/': { suffix: ':id', PUT: [rpc['ACL.Apply'], shared.manageLegacyTokens] },
    '/v1/acl/info/': { suffix: ':id', GET: [rpc['ACL.Get'], 'Returns a legacy token.'] },
    '/v1/acl/list': { GET: [rpc['ACL.List'], shared.manageLegacyTokens] },
    '/v1/acl/rules/translate': { POST: [aclRead, shared.translateRules] },
    '/v1/acl/rules/translate/': {
      suffix: ':accessor',
      GET: [aclRead, shared.translateRules],
    },
  },
  'Service mesh': {
    '/v1/connect/intentions': {
      GET: [rpc['Intention.List'], shared.readIntentions],
      POST: [rpc['Intention.Apply'], shared.changeIntention],
    },
    '/v1/connect/intentions/match': {
      GET: [rpc['Intention.Match'], 'Lists the matching intentions by precedence.'],
    },
    '/v1/connect/intentions/check': {
      GET: [rpc['Intention.Check'], 'Reports whether `?source=` may connect to `?destination=`.'],
    },
    '/v1/connect/intentions/exact': {
      GET: [rpc['Intention.List'], shared.readIntentions],
      PUT: [rpc['Intention.Apply'], shared.changeIntention],
      DELETE: [rpc['Intention.Apply'], shared.changeIntention],
    },
    '/v1/connect/intentions/': {
      suffix: ':id',
      GET: [rpc['Intention.Get'], 'Returns an intention.'],
      PUT: [rpc['Intention.Apply'], shared.changeIntention],
      DELETE: [rpc['Intention.Apply'], shared.changeIntention],
    },
    '/v1/connect/ca/roots': { GET: [rpc['ConnectCA.Roots'], shared.caRoots] },
    '/v1/connect/ca/configuration': {
      GET: [rpc['ConnectCA.ConfigurationGet'], shared.caConfiguration],
      PUT: [rpc['ConnectCA.ConfigurationSet'], shared.caConfiguration],
    },
    '/v1/agent/connect/authorize': {
      POST: [requires('service:write', 'the target service'), 'Reports whether a client certificate may connect.'],
    },
    '/v1/agent/connect/ca/roots': {
      GET: [rpc['ConnectCA.Roots'], shared.caRoots],
    },
    '/v1/agent/connect/ca/leaf/': {
      suffix: ':service',
      GET: [serviceWrite, "Returns a service's certificate and key."],
    },
    '/v1/discovery-chain/': {
      suffix: ':service',
      GET: [rpc['DiscoveryChain.Get'], shared.discoveryChain],
      POST: [rpc['DiscoveryChain.Get'], shared.discoveryChain],
    },
    '/v1/config': {
      PUT: [
        requires(
          ['service:write', 'operator:write', 'intention:write'],
          "service:write on the entry's name and service:read on the services that it routes to; operator:write instead for proxy-defaults and gateways; intention:write instead for service-intentions",
        ),
        'Creates or updates a config entry.',
      ],
    },
    '/v1/config/': {
      suffix: ':kind/:name',
      GET: [
        requires(
          ['service:read', 'intention:read'],
          "service:read on the entry's name; intention:read instead for service-intentions; nothing for proxy-defaults; lists are filtered",
        ),
        'Returns a config entry. Omit the name to list all entries of a kind.',
      ],
      DELETE: [
        requires(
          ['service:write', 'operator:write', 'intention:write'],
          'the same write permission as for writing the entry',
        ),
        'Deletes a config entry.',
      ],
    },
  },
  'Cluster operations': {
    '/v1/status/leader': {
      GET: [rpc['Status.Leader'], "Returns the leader's address, or an empty string."],
    },
    '/v1/status/peers': { GET: [rpc['Status.Peers'], 'Lists the addresses of the Raft peers.'] },
    '/v1/snapshot': {
      GET: [rpc['Snapshot.Save'], shared.snapshot],
      PUT: [rpc['Snapshot.Restore'], shared.snapshot],
    },
    '/v1/operator/raft/configuration': {
      GET: [rpc['Operator.RaftGetConfiguration'], 'Describes the Raft peers.'],
    },
    '/v1/operator/raft/peer': {
      DELETE: [rpc['Operator.RaftRemovePeerByID'], 'Removes the Raft peer with `?id=` or `?address=`.'],
    },
    '/v1/operator/raft/transfer-leader': {
      POST: [rpc['Operator.TransferLeader'], 'Transfers leadership, optionally to `?id=`.'],
    },
    '/v1/operator/autopilot/configuration': {
      GET: [rpc['Operator.AutopilotGetConfiguration'], 'Returns the autopilot configuration.'],
      PUT: [rpc['Operator.AutopilotSetConfiguration'], 'Updates the given fields of the autopilot configuration.'],
    },
    '/v1/operator/autopilot/health': {
      GET: [rpc['Operator.ServerHealth'], shared.serverHealth],
    },
    '/v1/operator/autopilot/state': {
      GET: [rpc['Operator.ServerHealth'], shared.serverHealth],
    },
    '/v1/operator/keyring': {
      GET: [requires('keyring:read'), 'Lists the gossip encryption keys.'],
      POST: [requires('keyring:write'), shared.changeKeyring],
      PUT: [requires('keyring:write'), shared.changeKeyring],
      DELETE: [requires('keyring:write'), shared.changeKeyring],
    },
    '/v1/operator/usage': {
      GET: [
        requires(['operator:read', 'node:read', 'service:read'], 'all names'),
        'Counts the nodes, services and instances.',
      ],
    },
    '/v1/peerings': { GET: [emptyList, shared.emptyList] },
    '/v1/exported-services': { GET: [emptyList, shared.emptyList] },
  },
  'Portolan extensions': {
    '/v1/agent/registrator': {
      GET: [agentRead, shared.registrationDetails],
    },
    '/v1/agent/registrator/': {
      suffix: ':container',
      GET: [agentRead, shared.registrationDetails],
    },
    '/v1/agent/container-logs/': {
      suffix: ':container',
      GET: [agentWrite, "Returns a container's last [log lines](#container-logs)."],
    },
    '/v1/agent/timeline': {
      GET: [
        requires('agent:read', 'this agent; events of services and checks are filtered by service:read and node:read'),
        'Lists the [recent events](#timeline) on this host.',
      ],
    },
    '/v1/agent/virtual-addresses': {
      GET: [
        filteredBy(['service:read', 'node:read']),
        "Lists this host's [virtual addresses](../../src/base/model/virtual-address.ts), optionally of one `?service=`.",
      ],
    },
    '/v1/agent/problems': {
      GET: [agentRead, "Lists the agent's [problems](#agent-problems)."],
    },
    '/v1/agent/connectivity': {
      GET: [
        isPublic('An agent without servers cannot check tokens. Callers that do not use loopback need agent:read.'),
        'Lists the problems that explain a missing leader. Except on loopback, it needs `agent:read`.',
      ],
    },
    '/v1/internal/ui/summary': {
      GET: [
        filteredBy(['node:read', 'service:read'], 'each instance'),
        'Returns a [summary](../../src/base/model/catalog-summary.ts) of all services and nodes.',
      ],
    },
    '/v1/internal/ui/hosts': {
      GET: [rpc['Internal.HostReports'], 'Returns the [report of each host](#host-reports).'],
    },
    '/v1/internal/ui/probe-record': {
      GET: [
        requires('agent:read', 'the node'),
        'Returns how far a [test connection](../operations/troubleshooting.md#a-call-fails) from `source-port` to `port` has come on `node`.',
      ],
    },
    '/v1/internal/ui/listeners': {
      GET: [
        requires('agent:read', 'the node'),
        'Returns the [listening sockets](../../src/base/lib/network/socket-table.ts) of `?service-id=` on `?node=`, within 12 s.',
      ],
    },
    '/v1/internal/ui/datacenters': {
      GET: [
        filteredBy(['node:read', 'service:read'], 'the servers; the names and leaders of datacenters are public'),
        'Returns the [status of each datacenter](../../src/http/endpoints/ui/datacenters.ts), within 2 s.',
      ],
    },
  },
  'Internal endpoints and profiling': {
    '/': {
      GET: [isPublic('It returns a fixed text or redirects to the web UI.'), shared.webUi],
    },
    '/ui/': {
      GET: [isPublic('It serves the static files of the web UI, which asks the user for a token.'), shared.webUi],
    },
    '/v1/internal/acl/authorize': {
      POST: [rpc['ACL.Authorize'], "Tests the token's permissions."],
    },
    '/v1/internal/ui/writable': {
      GET: [
        isPublic("It describes only the request's own token."),
        'Reports whether the token may write any intention, prepared query, config entry, or key below `?key-prefix=`.',
      ],
    },
    '/v1/internal/ui/nodes': { GET: [rpc['Internal.NodeDump'], shared.nodeDump] },
    '/v1/internal/ui/node/': {
      suffix: ':node',
      GET: [rpc['Internal.NodeInfo'], shared.nodeDump],
    },
    '/v1/internal/ui/services': { GET: [rpc['Internal.ServiceDump'], 'Lists the services with their check counts.'] },
    '/v1/internal/ui/gateway-services-nodes/': {
      suffix: ':gateway',
      GET: [rpc['Internal.GatewayServiceDump'], "Lists a gateway's services with their check counts."],
    },
    '/v1/internal/federation-states': {
      GET: [rpc['FederationState.List'], shared.federationStates],
    },
    '/v1/internal/federation-states/mesh-gateways': {
      GET: [rpc['FederationState.ListMeshGateways'], 'Lists all mesh gateways.'],
    },
    '/v1/internal/federation-state/': {
      suffix: ':datacenter',
      GET: [rpc['FederationState.Get'], shared.federationStates],
    },
    '/debug/pprof/': { GET: [profiling, shared.processState] },
    '/debug/pprof/heap': { GET: [profiling, shared.processState] },
    '/debug/pprof/goroutine': { GET: [profiling, shared.processState] },
    '/debug/pprof/cmdline': { GET: [profiling, shared.processState] },
    '/debug/pprof/profile': {
      GET: [profiling, shared.cpuProfile],
    },
    '/debug/pprof/trace': { GET: [profiling, shared.cpuProfile] },
  },
} satisfies Record<string, Record<string, Row>>;

type Sections = typeof sections;

/** The patterns that declare method `M`. */
export type RouteWith<M extends HttpMethod> = {
  [S in keyof Sections]: { [P in keyof Sections[S]]: M extends keyof Sections[S][P] ? P : never }[keyof Sections[S]];
}[keyof Sections];

export type RoutePattern = RouteWith<HttpMethod>;

/** The table as a list, with one item for each method of each pattern. */
export const routes = Object.entries<Record<string, Row>>(sections).flatMap(([section, rows]) =>
  Object.entries(rows).flatMap(([pattern, { suffix = '', ...methods }]) =>
    Object.entries(methods).map(([method, [permission, description]]) => ({
      section,
      method,
      pattern,
      suffix,
      permission,
      description,
    })),
  ),
);

/** @throws Error if one of the methods has no declared permission. */
export function requireDeclared(pattern: string, methods: readonly string[]): void {
  const missing = methods.find(
    (method) => !routes.some((route) => route.pattern === pattern && route.method === method),
  );
  if (missing !== undefined) throw new Error(`${missing} ${pattern} declares no permission: add it to route-table.ts`);
}
