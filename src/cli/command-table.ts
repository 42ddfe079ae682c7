/**
 * The table of all commands. A command name has up to three words and the longest match wins, so `registrator` and
 * `registrator explain` can coexist. The words before the last one name a group.
 */
import type { Command } from './command.ts';
import { aclAuthMethod } from './commands/acl/auth-method.ts';
import { aclBindingRule } from './commands/acl/binding-rule.ts';
import { aclBootstrap } from './commands/acl/bootstrap.ts';
import { aclPolicy } from './commands/acl/policy.ts';
import { aclRole } from './commands/acl/role.ts';
import { aclSetAgentToken } from './commands/acl/set-agent-token.ts';
import { aclTemplatedPolicy } from './commands/acl/templated-policy.ts';
import { aclToken } from './commands/acl/token.ts';
import { aclTranslateRules } from './commands/acl/translate-rules.ts';
import { agent } from './commands/agent/agent.ts';
import { app, deploy } from './commands/deployment/app.ts';
import { catalogDatacenters } from './commands/catalog/datacenters.ts';
import { catalogNodes } from './commands/catalog/nodes.ts';
import { catalogServices } from './commands/catalog/services.ts';
import { clusterExport } from './commands/cluster/export.ts';
import { clusterInit } from './commands/cluster/init.ts';
import { clusterSecrets } from './commands/cluster/secrets.ts';
import { clusterTokens } from './commands/cluster/tokens.ts';
import { compare } from './commands/containers/compare.ts';
import { completion } from './commands/completion.ts';
import { configDelete } from './commands/config/delete.ts';
import { configList } from './commands/config/list.ts';
import { configRead } from './commands/config/read.ts';
import { configWrite } from './commands/config/write.ts';
import { connectCa } from './commands/connect/ca.ts';
import { connectExpose } from './commands/connect/expose.ts';
import { connectProxy } from './commands/connect/proxy.ts';
import { debug } from './commands/agent/debug.ts';
import { deploymentLock } from './commands/deployment/lock.ts';
import { deploymentPlan } from './commands/deployment/plan.ts';
import { deploymentProbe } from './commands/deployment/probe.ts';
import { deploymentRedact } from './commands/deployment/redact.ts';
import { deploymentVerdict } from './commands/deployment/verdict.ts';
import { doctor } from './commands/containers/doctor.ts';
import { drain } from './commands/services/drain.ts';
import { event } from './commands/coordination/event.ts';
import { exec } from './commands/coordination/exec.ts';
import { forceLeave } from './commands/membership/force-leave.ts';
import { health } from './commands/agent/health.ts';
import { host } from './commands/deployment/host.ts';
import { info } from './commands/agent/info.ts';
import { intentionCheck } from './commands/intention/check.ts';
import { intentionCreate } from './commands/intention/create.ts';
import { intentionDelete } from './commands/intention/delete.ts';
import { intentionGet } from './commands/intention/get.ts';
import { intentionList } from './commands/intention/list.ts';
import { intentionMatch } from './commands/intention/match.ts';
import { join } from './commands/membership/join.ts';
import { keygen } from './commands/encryption/keygen.ts';
import { keyring } from './commands/encryption/keyring.ts';
import { kvDelete } from './commands/kv/delete.ts';
import { kvExport } from './commands/kv/export.ts';
import { kvGet } from './commands/kv/get.ts';
import { kvImport } from './commands/kv/import.ts';
import { kvPut } from './commands/kv/put.ts';
import { leave } from './commands/membership/leave.ts';
import { lock } from './commands/coordination/lock.ts';
import { login } from './commands/acl/login.ts';
import { logout } from './commands/acl/logout.ts';
import { maint } from './commands/services/maint.ts';
import { members } from './commands/membership/members.ts';
import { monitor } from './commands/agent/monitor.ts';
import { operatorAutopilotGetConfig } from './commands/operator/autopilot-get-config.ts';
import { operatorAutopilotSetConfig } from './commands/operator/autopilot-set-config.ts';
import { operatorAutopilotState } from './commands/operator/autopilot-state.ts';
import { operatorRaftListPeers } from './commands/operator/raft-list-peers.ts';
import { operatorRaftRemovePeer } from './commands/operator/raft-remove-peer.ts';
import { operatorRaftTransferLeader } from './commands/operator/raft-transfer-leader.ts';
import { operatorUsageInstances } from './commands/operator/usage-instances.ts';
import { ps } from './commands/containers/ps.ts';
import { registratorExplain } from './commands/containers/registrator-explain.ts';
import { registrator } from './commands/containers/registrator.ts';
import { reload } from './commands/agent/reload.ts';
import { rtt } from './commands/membership/rtt.ts';
import { servicesDeregister } from './commands/services/deregister.ts';
import { servicesRegister } from './commands/services/register.ts';
import { snapshot } from './commands/operator/snapshot.ts';
import { tls } from './commands/encryption/tls.ts';
import { top } from './commands/containers/top.ts';
import { validate } from './commands/agent/validate.ts';
import { version } from './commands/version.ts';
import { virtualAddressesRemove } from './commands/agent/virtual-addresses-remove.ts';
import { wait } from './commands/services/wait.ts';
import { watch } from './commands/coordination/watch.ts';
import type { CompletionNode } from './completion.ts';
import { equivalentAdvice } from './equivalent-commands.ts';
import { suggestion } from './typo-suggestion.ts';
import { withOptionsAfterCommand } from './workstation/argument-order.ts';
import { wrap } from './text-formatting.ts';

/** The commands that only deploy/cluster.sh runs. No list of commands shows them. */
export const internalCommands: readonly Command[] = [
  deploymentLock,
  deploymentPlan,
  deploymentProbe,
  deploymentRedact,
  deploymentVerdict,
];

export const commands: readonly Command[] = [
  ...aclAuthMethod,
  ...aclBindingRule,
  ...aclPolicy,
  ...aclRole,
  ...aclTemplatedPolicy,
  ...aclToken,
  aclBootstrap,
  aclSetAgentToken,
  aclTranslateRules,
  agent,
  ...app,
  catalogDatacenters,
  catalogNodes,
  catalogServices,
  clusterExport,
  clusterInit,
  ...clusterSecrets,
  clusterTokens,
  compare,
  completion(completionNodes),
  configDelete,
  configList,
  configRead,
  configWrite,
  ...connectCa,
  connectExpose,
  ...connectProxy,
  debug,
  deploy,
  doctor,
  drain,
  event,
  exec,
  forceLeave,
  health,
  ...host,
  info,
  intentionCheck,
  intentionCreate,
  intentionDelete,
  intentionGet,
  intentionList,
  intentionMatch,
  join,
  keygen,
  keyring,
  kvDelete,
  kvExport,
  kvGet,
  kvImport,
  kvPut,
  leave,
  lock,
  login,
  logout,
  maint,
  members,
  monitor,
  operatorAutopilotGetConfig,
  operatorAutopilotSetConfig,
  operatorAutopilotState,
  operatorRaftListPeers,
  operatorRaftRemovePeer,
  operatorRaftTransferLeader,
  operatorUsageInstances,
  ps,
  registrator,
  registratorExplain,
  reload,
  rtt,
  servicesDeregister,
  servicesRegister,
  ...snapshot,
  ...tls,
  top,
  validate,
  version,
  virtualAddressesRemove,
  wait,
  watch,
];

/** Command groups, which are name prefixes that are not commands themselves. */
const groups: Readonly<Record<string, { readonly summary: string; readonly description: string }>> = {
  acl: {
    summary: 'Manage ACL tokens, policies, roles and auth methods',
    description:
      'Manages the access control list (ACL) system: tokens, the policies and roles that grant them permissions, and auth methods.',
  },
  'acl auth-method': {
    summary: 'Manage auth methods',
    description: 'Manages auth methods, which exchange credentials from an external identity provider for ACL tokens.',
  },
  'acl binding-rule': {
    summary: 'Manage binding rules',
    description: 'Manages binding rules, which determine the roles and service identities that a login receives.',
  },
  'acl policy': { summary: 'Manage policies', description: 'Manages policies, which are named sets of ACL rules.' },
  'acl role': {
    summary: 'Manage roles',
    description: 'Manages roles, which are named sets of policies and identities.',
  },
  'acl templated-policy': {
    summary: 'Inspect templated policies',
    description: 'Inspects templated policies, which generate ACL rules from a variable such as a service name.',
  },
  'acl token': { summary: 'Manage tokens', description: 'Manages ACL tokens, which authenticate API requests.' },
  app: {
    summary: 'Deploy, inspect and operate a Compose application',
    description:
      "Deploys, inspects and operates a Compose application on the cluster's hosts. These commands run on a workstation, and need Bash, SSH and Docker with the Compose plugin.",
  },
  catalog: {
    summary: 'List datacenters, nodes and services',
    description: 'Queries the catalog, which holds all nodes and services that are registered in a datacenter.',
  },
  cluster: {
    summary: 'Create a secure cluster and manage its secrets',
    description:
      'Creates and revokes cluster secrets. A cluster secret is one line that gives an agent its certificates, gossip key and ACL token.',
  },
  config: {
    summary: 'Read, write and delete config entries',
    description:
      'Reads, writes and deletes config entries, which hold cluster-wide settings for services and gateways.',
  },
  connect: {
    summary: 'Manage the service mesh',
    description: 'Manages the certificate authority and the gateways of the service mesh.',
  },
  'connect ca': {
    summary: 'Manage the certificate authority (CA)',
    description: 'Manages the certificate authority (CA) of the service mesh.',
  },
  host: {
    summary: "Set up and maintain the cluster's hosts over SSH",
    description:
      "Installs, upgrades and removes the agents of the cluster's hosts. These commands run on a workstation, and need Bash, SSH and Docker.",
  },
  intention: {
    summary: 'Allow or deny connections between services',
    description: 'Manages intentions, which allow or deny connections between services in the service mesh.',
  },
  kv: { summary: 'Read and write the key-value store', description: 'Reads and writes the key-value store.' },
  operator: {
    summary: 'Inspect and manage the servers',
    description: 'Provides tools for cluster operators: the Raft configuration, autopilot and usage reports.',
  },
  'operator autopilot': {
    summary: 'Configure autopilot and show server health',
    description: 'Shows and changes the autopilot configuration, and shows the health of the servers.',
  },
  'operator raft': {
    summary: 'Manage Raft peers and leadership',
    description: 'Lists and removes Raft peers, and transfers leadership.',
  },
  'operator usage': {
    summary: 'Show usage statistics',
    description: 'Counts the registered services, instances and nodes.',
  },
  snapshot: {
    summary: 'Save, inspect and restore snapshots',
    description: 'Saves, inspects and restores snapshots of the server state, for backups and disaster recovery.',
  },
  tls: {
    summary: 'Create a CA and TLS certificates for agents',
    description:
      'Creates a certificate authority (CA) and TLS certificates for agents. These commands do not need a running agent.',
  },
  'tls ca': {
    summary: 'Create a certificate authority (CA)',
    description: 'Creates a certificate authority (CA) for agent certificates.',
  },
  'tls cert': {
    summary: 'Create TLS certificates',
    description: 'Creates TLS certificates for servers, client agents and the CLI.',
  },
  'virtual-addresses': {
    summary: 'Manage the rules of calls by name',
    description: "Manages the rules in this host's kernel with which containers call services by name.",
  },
  services: {
    summary: 'Register and deregister services',
    description:
      'Registers and deregisters services with the local agent. To list services, use "portolan catalog services" or "portolan ps".',
  },
};

export type CommandLookup =
  | { readonly kind: 'command'; readonly command: Command; readonly argv: readonly string[] }
  | { readonly kind: 'group'; readonly help: string; readonly hint: string }
  | { readonly kind: 'unknown'; readonly hint: string };

/** The maximum number of words in a command name. */
const nameWordsMax = 3;

/** Finds the command or group that a command line refers to. */
export function findCommand(commandLine: readonly string[]): CommandLookup {
  const argv = withOptionsAfterCommand(commandLine);
  for (let words = Math.min(nameWordsMax, argv.length); words > 0; words--) {
    const name = argv.slice(0, words).join(' ');
    const command = [...commands, ...internalCommands].find((one) => one.name === name);
    if (command) return { kind: 'command', command, argv: argv.slice(words) };
    if (Object.hasOwn(groups, name)) return { kind: 'group', help: groupHelp(name), hint: hintFor(name, argv[words]) };
  }
  return { kind: 'unknown', hint: hintFor('', argv[0]) };
}

/** Returns a "Did you mean" hint for the unknown word after `group`, or "" if no subcommand is similar. */
function hintFor(group: string, word: string | undefined): string {
  if (word === undefined || word.startsWith('-')) return '';
  const advice = equivalentAdvice(`${group} ${word}`.trimStart());
  if (advice !== undefined) return `\n${advice}\n`;
  const suggested = suggestion(
    word,
    subcommands(group).map(([name]) => name),
  );
  return suggested === undefined ? '' : `\nDid you mean "portolan ${group === '' ? '' : `${group} `}${suggested}"?\n`;
}

/** Returns the subcommands and flags of each command and group, for shell completion. */
export function completionNodes(): readonly CompletionNode[] {
  const names = new Set(['', ...Object.keys(groups), ...commands.map(({ name }) => name)]);
  return [...names].sort().map((name) => ({
    name,
    words: subcommands(name),
    flags: commands.find((one) => one.name === name)?.flags ?? [],
  }));
}

function groupHelp(name: string): string {
  return [
    `Usage: portolan ${name} <subcommand> [options] [args]`,
    '',
    ...wrap(groups[name]!.description, 2),
    '',
    'Subcommands:',
    '',
    ...list(subcommands(name)),
  ].join('\n');
}

/** Returns the subcommands of `group` ("" for the top level) with their summaries, sorted by name. */
function subcommands(group: string): readonly (readonly [string, string])[] {
  const prefix = group === '' ? '' : `${group} `;
  return [
    ...commands.map(({ name, summary }) => [name, summary] as const),
    ...Object.entries(groups).map(([name, { summary }]) => [name, summary] as const),
  ]
    .filter(([name]) => name.startsWith(prefix) && !name.slice(prefix.length).includes(' '))
    .map(([name, summary]) => [name.slice(prefix.length), summary] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The commands of daily work, which the overview lists first and in this order. */
const everydayCommands = [
  'deploy',
  'app',
  'host',
  'ps',
  'top',
  'doctor',
  'wait',
  'drain',
  'members',
  'agent',
  'cluster',
];

/** Returns the help that is printed when no command is given. */
export function overview(): string {
  const all = subcommands('');
  const everyday = everydayCommands.flatMap((name) => all.filter(([each]) => each === name));
  const lines = list([...everyday, ...all.filter((entry) => !everyday.includes(entry))]);
  return [
    'Usage: portolan [--version] [--help] <command> [<args>]',
    '',
    'Available commands are:',
    ...lines.slice(0, everyday.length),
    '',
    ...lines.slice(everyday.length),
    '',
    'Run "portolan help <command>" for the options of a command.',
  ].join('\n');
}

function list(entries: readonly (readonly [string, string])[]): string[] {
  const width = Math.max(...entries.map(([name]) => name.length));
  return entries.map(([name, summary]) => `    ${name.padEnd(width)}    ${summary}`);
}
