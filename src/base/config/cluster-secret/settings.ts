/** Converts a cluster secret into ordinary configuration. */
import type { RawConfig } from '../keys/table.ts';
import { ConfigError } from '../schema/types-and-merging.ts';
import type { ClusterSecret } from './format.ts';

/** Returns the PEM files in a secret by file name. */
export function filesOfSecret(secret: ClusterSecret): ReadonlyMap<string, string> {
  const files = new Map([['ca.pem', secret.ca]]);
  return secret.kind === 'host' ? files : files.set('server.pem', secret.cert).set('server-key.pem', secret.key);
}

/** Returns a placeholder path for a PEM file that exists only inside the secret. Settings such as `ca_file` use it. */
function embeddedPathOf(name: string): string {
  return `cluster-secret:${name}`;
}

/**
 * Returns the PEM files in a secret, keyed by the placeholder paths that {@link agentSettingsOf} puts in the settings.
 */
export function embeddedFilesOf(secret: ClusterSecret): ReadonlyMap<string, string> {
  return new Map([...filesOfSecret(secret)].map(([name, pem]) => [embeddedPathOf(name), pem]));
}

/**
 * Returns the settings for a secret, using only keys that Consul 1.8 also accepts.
 * @param pathOf maps a name from {@link filesOfSecret} to the path of that file.
 */
export function portableSettingsOf(secret: ClusterSecret, pathOf: (name: string) => string): RawConfig {
  const common = {
    datacenter: secret.datacenter,
    primary_datacenter: secret.datacenter,
    domain: secret.domain,
    ...(secret.join.length > 0 && { retry_join: secret.join }),
    encrypt: secret.gossipKey,
    ca_file: pathOf('ca.pem'),
    verify_outgoing: true,
    verify_server_hostname: true,
    acl: { enabled: true, default_policy: 'deny', tokens: { agent: agentTokenOf(secret) } },
  };
  if (secret.kind === 'host') {
    return { ...common, ...(secret.nodeName !== '' && { node_name: secret.nodeName }), auto_encrypt: { tls: true } };
  }
  return {
    ...common,
    server: true,
    bootstrap_expect: secret.serverCount,
    cert_file: pathOf('server.pem'),
    key_file: pathOf('server-key.pem'),
    verify_incoming_rpc: true,
    connect: { enabled: true },
    auto_encrypt: { allow_tls: true },
  };
}

/**
 * Returns the settings of an agent that was started with a secret. The services of containers and of configuration
 * files are registered with the agent's token. The default token stays unset, so that a request without a token cannot
 * write.
 */
export function agentSettingsOf(secret: ClusterSecret): readonly RawConfig[] {
  const token = agentTokenOf(secret);
  return [
    portableSettingsOf(secret, embeddedPathOf),
    { acl: { tokens: { config_file_service_registration: token } }, registrator: { default_token: token } },
    ...(secret.residentCheckShell === true ? [{ performance: { resident_check_shell: true } }] : []),
  ];
}

function agentTokenOf(secret: ClusterSecret): string {
  return (secret.kind === 'host' ? secret.token : secret.tokens.server).secret;
}

/**
 * Rejects settings that contradict the secret, such as another datacenter. The cluster would then not accept the
 * secret's certificates or token.
 * @param given the settings from the secret, files and flags.
 * @throws ConfigError
 */
export function requireMatchingSettings(secret: ClusterSecret, given: RawConfig, devMode: boolean): void {
  if (devMode) throw new ConfigError('-dev cannot be used with a cluster secret. Use -data-dir instead.');
  if ((given.server ?? false) !== (secret.kind === 'server')) {
    const advice = secret.kind === 'host' ? 'A server needs server.secret.' : 'A client agent needs host.secret.';
    throw new ConfigError(`server is ${given.server}, but this is a ${secret.kind} secret. ${advice}`, 'server');
  }
  const normalize = (text: string): string => text.toLowerCase().replace(/\.$/, '');
  const fixed = {
    datacenter: secret.datacenter,
    primary_datacenter: secret.datacenter,
    domain: secret.domain,
    ...(secret.kind === 'host' && secret.nodeName !== '' && { node_name: secret.nodeName }),
  };
  for (const [key, expected] of Object.entries(fixed) as [keyof typeof fixed, string][]) {
    const actual = given[key] ?? '';
    if (normalize(actual) === normalize(expected)) continue;
    const problem = `${key} is ${JSON.stringify(actual)}, but the cluster secret is for ${JSON.stringify(expected)}`;
    throw new ConfigError(`${problem}. Remove the setting.`, key);
  }
}
