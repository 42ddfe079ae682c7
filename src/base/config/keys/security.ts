/** The keys for gossip encryption, TLS and ACLs. */
import { bool, computed, duration, ignored, isDisabled, list, noField, text } from './key-types.ts';

const defaultCacheTtl = { use: '30s', warning: 'it selects the default of 30s. Use "-1s" to disable the cache' };

export const encryptionKeys = {
  encrypt: text('gossip.encrypt', {
    empty: 'unset',
    help: 'The gossip key, from `portolan keygen`. Change it later with `portolan keyring`.',
  }),
  encrypt_verify_incoming: bool('gossip.verifyIncoming', {
    default: true,
    help: 'Requires encryption for gossip in that direction.',
  }),
  encrypt_verify_outgoing: bool('gossip.verifyOutgoing', { default: true, describedWith: 'encrypt_verify_incoming' }),
  disable_keyring_file: bool('gossip.disableKeyringFile', {
    dev: true,
    help: 'Keeps gossip keys out of `data_dir`.',
  }),
  ca_file: text('tls.caFile', { reloadable: true, help: 'A PEM file with the CA to trust.' }),
  ca_path: text('tls.caPath', {
    reloadable: true,
    help: 'Such a file, or a directory tree of them. If `ca_file` is set, only a directory is read, whereas Consul ignores the key.',
  }),
  cert_file: text('tls.certFile', {
    reloadable: true,
    help: "The PEM files with this agent's certificate and its private key.",
  }),
  key_file: text('tls.keyFile', { reloadable: true, describedWith: 'cert_file' }),
  verify_incoming: bool('tls.verifyIncoming', { help: 'Requires a client certificate (mTLS) on all TLS ports.' }),
  verify_incoming_rpc: bool('tls.verifyIncomingRpc', {
    help: 'Requires a client certificate only on the RPC port, or only on the HTTPS port.',
  }),
  verify_incoming_https: bool('tls.verifyIncomingHttps', {
    describedWith: 'verify_incoming_rpc',
  }),
  verify_outgoing: bool('tls.verifyOutgoing', { help: 'Uses TLS for connections to servers.' }),
  verify_server_hostname: bool('tls.verifyServerHostname', {
    help: 'Requires servers to present a certificate for `server.DATACENTER.DOMAIN`.',
  }),
  tls_min_version: text('tls.minVersion', {
    default: 'tls12',
    empty: 'unset',
    help: '`tls10`, `tls11`, `tls12` or `tls13`. The forms `TLSv1_2` and `TLS_AUTO` work too.',
  }),
  tls_cipher_suites: computed('tls.cipherSuites', 'string', {
    help: 'The allowed cipher suites, separated by commas.',
  }),
  tls_prefer_server_cipher_suites: bool('tls.preferServerCipherSuites', {
    help: "Prefers the agent's order of cipher suites.",
  }),
  enable_agent_tls_for_checks: bool('tls.forChecks', {
    help: "Makes checks with TLS present the agent's certificate, and trust its CA. Without `tls_server_name`, they also accept a certificate for `server_name`.",
  }),
  server_name: text('tls.serverName', {
    help: 'A further name that those checks accept. Default: the node name.',
  }),
  'auto_encrypt.tls': bool('autoEncrypt.tls', { help: 'On a client agent, requests a certificate from the servers.' }),
  'auto_encrypt.allow_tls': bool('autoEncrypt.allowTls', {
    help: 'On a server, signs certificates for client agents.',
  }),
  'auto_encrypt.dns_san': list('autoEncrypt.dnsSan', {
    help: 'Additional names and addresses for the requested certificate.',
  }),
  'auto_encrypt.ip_san': list('autoEncrypt.ipSan', { describedWith: 'auto_encrypt.dns_san' }),
};

const likeTopLevel = 'Like the top-level keys, for [one listener](#tls-certificates).';
const likeTopLevelForRpc = 'Like the top-level keys, in `defaults` and `internal_rpc`.';

/** The keys of one listener in the `tls` block of newer Consul versions. `withTlsBlock` maps them to the keys above. */
export const tlsListenerKeys = {
  ca_file: computed('tls.caFile', 'string', {
    reloadable: true,
    help: likeTopLevel,
  }),
  ca_path: computed('tls.caPath', 'string', {
    reloadable: true,
    help: likeTopLevel,
  }),
  cert_file: computed('tls.certFile', 'string', {
    reloadable: true,
    help: likeTopLevel,
  }),
  key_file: computed('tls.keyFile', 'string', {
    reloadable: true,
    help: likeTopLevel,
  }),
  tls_min_version: computed('tls.minVersion', 'string', {
    empty: 'unset',
    help: likeTopLevel,
  }),
  tls_cipher_suites: computed('tls.cipherSuites', 'string', {
    help: likeTopLevel,
  }),
  verify_incoming: computed('tls.verifyIncoming', 'bool', { help: likeTopLevel }),
  verify_outgoing: computed('tls.verifyOutgoing', 'bool', {
    help: likeTopLevelForRpc,
  }),
  verify_server_hostname: computed('tls.verifyServerHostname', 'bool', {
    help: likeTopLevelForRpc,
  }),
  tls_ecdh_curves: noField('string', {
    empty: 'unset',
    help: 'The agent rejects this key, except for `grpc`, because it cannot restrict the key exchange.',
  }),
  use_auto_cert: ignored('bool', 'set auto_encrypt', isDisabled),
};

export const aclKeys = {
  'acl.enabled': bool('acl.enabled', {
    help: 'Authorizes each request by its token.',
  }),
  'acl.default_policy': text('acl.defaultPolicy', {
    default: 'allow',
    empty: 'unset',
    oldName: 'acl_default_policy',
    help: 'The decision when no rule matches: `allow` or `deny`.',
  }),
  'acl.down_policy': text('acl.downPolicy', {
    default: 'extend-cache',
    empty: 'unset',
    oldName: 'acl_down_policy',
    help: 'The behaviour when no server can resolve a token: `extend-cache`, `async-cache`, `allow` or `deny`.',
  }),
  'acl.token_ttl': duration('acl.tokenTtlMs', {
    default: '30s',
    zero: defaultCacheTtl,
    oldName: 'acl_ttl',
    help: 'How long tokens and policies are cached. 0 selects the default, and a negative value disables the cache.',
  }),
  'acl.policy_ttl': duration('acl.policyTtlMs', {
    default: '30s',
    zero: defaultCacheTtl,
    describedWith: 'acl.token_ttl',
  }),
  'acl.role_ttl': duration('acl.roleTtlMs', {
    default: '0s',
    help: 'How long a role is cached. 0 disables the cache.',
  }),
  'acl.enable_key_list_policy': bool('acl.enableKeyListPolicy', {
    oldName: 'acl_enable_key_list_policy',
    help: 'Requires the permission `list`, not just `read`, to list KV keys.',
  }),
  'acl.enable_token_replication': bool('acl.enableTokenReplication', {
    oldName: 'enable_acl_replication',
    help: "Replicates the primary datacenter's tokens to this server, and allows local tokens and logins. `acl_replication_token` makes the default true.",
  }),
  'acl.enable_token_persistence': bool('acl.enableTokenPersistence', {
    help: 'Stores tokens that are set through the HTTP API in `data_dir`.',
  }),
  'acl.tokens.master': text('acl.tokens.master', {
    oldName: 'acl_master_token',
    newerName: 'acl.tokens.initial_management',
    help: 'A token with all permissions, which the first leader creates.',
  }),
  'acl.tokens.default': text('acl.tokens.default', {
    oldName: 'acl_token',
    reloadable: true,
    help: 'The token for requests without one, and the default of `agent`, `dns` and `config_file_service_registration` below.',
  }),
  'acl.tokens.agent': text('acl.tokens.agent', {
    oldName: 'acl_agent_token',
    reloadable: true,
    help: "The token for the agent's internal operations.",
  }),
  'acl.tokens.agent_master': text('acl.tokens.agentMaster', {
    oldName: 'acl_agent_master_token',
    newerName: 'acl.tokens.agent_recovery',
    reloadable: true,
    help: 'A token for this agent that works without a server.',
  }),
  'acl.tokens.replication': text('acl.tokens.replication', {
    oldName: 'acl_replication_token',
    reloadable: true,
    help: 'The token for replication from the primary datacenter.',
  }),
  'acl.tokens.dns': text('acl.tokens.dns', {
    reloadable: true,
    help: 'The token for DNS lookups.',
  }),
  'acl.tokens.config_file_service_registration': text('acl.tokens.fileRegistration', {
    reloadable: true,
    help: 'The token for services and checks in configuration files that specify none.',
  }),
  acl_datacenter: computed('primaryDatacenter', 'string', {
    help: 'The old name of `primary_datacenter`. Setting it also enables ACLs.',
  }),
  acl_enforce_version_8: noField('bool', { help: 'Deprecated. Remove it.' }),
};
