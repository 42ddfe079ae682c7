/**
 * The commands of deploy/cluster.sh that the manuals of released versions document, and the files that those versions
 * leave. An entry may go only with a step in the changelog. test/e2e/deployment covers `deploy` and `rollout`.
 */

export interface ReleasedCommand {
  readonly command: string;
  readonly variables?: NodeJS.ProcessEnv;
  /** Matches a Docker call that the command must make. A call starts with its host and its token. */
  readonly call: RegExp;
}

/** The lines of a host's .env that each release writes for the host's address. */
export const releasedSettings: Readonly<Record<string, (address: string) => string>> = {
  '0.3.0': () => '',
  '0.4.0': (address) =>
    `PORTOLAN_ADVERTISE_ADDR=${address} # chosen by cluster.sh\nPORTOLAN_BIND_ADDR=${address} # chosen by cluster.sh\n`,
};

const onServer = (words: string): ReleasedCommand => ({
  command: `cli ${words}`,
  call: new RegExp(`^10.0.0.11 admin.token exec .* portolan ${words}$`),
});
const onClient = (words: string): ReleasedCommand => ({
  command: `cli -host=10.0.0.14 ${words}`,
  call: new RegExp(`^10.0.0.14 (deploy.token|temporary-token) exec .* portolan ${words}$`),
});
const withSecrets = (words: string): ReleasedCommand => ({
  command: `cli cluster ${words}`,
  call: new RegExp(`^workstation admin.token run .* cluster ${words}$`),
});

/** These commands manage the hosts, in this order. 10.0.0.11 to 10.0.0.13 are servers, and 10.0.0.14 is a client. */
export const hostCommands: readonly ReleasedCommand[] = [
  { command: 'setup 10.0.0.11 10.0.0.12 10.0.0.13', call: /^10.0.0.13 viewer.token .* doctor$/ },
  { command: 'add 10.0.0.14', call: /^10.0.0.14 viewer.token .* doctor$/ },
  { command: 'upgrade', call: /^10.0.0.14 - compose up/ },
  { command: 'upgrade 10.0.0.12', variables: { PORTOLAN_IMAGE: 'old' }, call: /^workstation - image inspect .* old$/ },
  { command: 'add 10.0.0.15 server', call: /^10.0.0.15 - compose up/ },
  { command: 'add 10.0.0.16 web-1', call: /^10.0.0.16 - compose up/ },
  { command: 'backup backup.snap', call: /^10.0.0.11 admin.token .* snapshot save -$/ },
  { command: 'rotate deploy', call: /^10.0.0.11 admin.token .* acl token delete/ },
  { command: 'rotate viewer', call: /^10.0.0.11 admin.token .* acl token delete/ },
  { command: 'retire 10.0.0.14', call: /^10.0.0.14 - compose down --volumes$/ },
  { command: 'retire 10.0.0.13', call: /^10.0.0.13 admin.token .* leave$/ },
  { command: 'uninstall 10.0.0.11', call: /^10.0.0.11 - compose down --volumes$/ },
];

/** The runbook runs each of its commands as `cli -host=HOST`. */
export const cliCommands: readonly ReleasedCommand[] = [
  ...[
    'members',
    'version',
    'ps -cluster',
    'doctor shop',
    'snapshot restore -',
    'force-leave -prune node',
    'kv delete -recurse prefix/',
    'operator raft list-peers',
  ].map(onServer),
  ...['tokens secrets', 'invite secrets web-1', 'revoke secrets web-1', 'renew secrets'].map(withSecrets),
  { command: 'cli -host=10.0.0.12 doctor', call: /^10.0.0.12 admin.token .* doctor$/ },
  ...[
    'doctor',
    'info',
    'maint -enable',
    'maint -disable',
    'reload',
    'leave',
    'join 10.0.0.11',
    'acl set-agent-token agent new-token',
    'monitor -log-level=debug',
    'debug -duration=10s -interval=5s -output=-',
    'registrator explain shop-web-1',
    'services deregister -id=web',
  ].map(onClient),
  { ...onClient('reload'), variables: { CONSUL_HTTP_TOKEN: 'admin.token' } },
  { command: 'cli -host=10.0.0.14 leave', variables: { CONSUL_HTTP_TOKEN: 'own' }, call: /^10.0.0.14 own .* leave$/ },
];

/** These commands work in the directory of a CI job, which has only the files `hosts` and `secrets/deploy.token`. */
export const ciCommands: readonly ReleasedCommand[] = [
  onClient('ps'),
  { ...onClient('drain shop-web-1'), variables: { CONSUL_HTTP_TOKEN: 'deploy.token' } },
  {
    command: 'cli members',
    variables: { CONSUL_HTTP_TOKEN: 'deploy.token' },
    call: /^10.0.0.11 deploy.token .* members$/,
  },
];
