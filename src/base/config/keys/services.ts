/** The keys for services, checks, watches and the service mesh. */
import { checkKeys, serviceKeys, watchKeys } from './definitions.ts';
import { bool, computed, duration, int } from './key-types.ts';

export const serviceAndCheckKeys = {
  service: computed(
    'services',
    { blocks: serviceKeys, alone: true },
    { reloadable: true, help: 'Defines a service. See [Keys of a service](#keys-of-a-service).' },
  ),
  services: computed('services', { blocks: serviceKeys }, { reloadable: true, help: 'Defines a list of services.' }),
  check: computed(
    'checks',
    { blocks: checkKeys, alone: true },
    { reloadable: true, help: 'Defines a health check for the node, or for a service if `service_id` is set.' },
  ),
  checks: computed('checks', { blocks: checkKeys }, { reloadable: true, help: 'Defines a list of health checks.' }),
  watches: computed(
    'watches',
    { blocks: watchKeys },
    { reloadable: true, help: 'Defines handlers that run when data changes. See [Keys of a watch](#keys-of-a-watch).' },
  ),
  enable_script_checks: bool('enableRemoteScriptChecks', {
    help: 'Allows checks that run commands, including checks registered through the HTTP API.',
  }),
  enable_local_script_checks: computed('enableLocalScriptChecks', 'bool', {
    help: 'Allows checks that run commands if they are defined in configuration files. Default: `enable_script_checks`.',
  }),
  check_update_interval: duration('checkUpdateIntervalMs', {
    default: '5m',
    reloadable: true,
    help: 'How often a check is synced to the servers when only its output has changed. The output of a failing check is also synced after 2 s, up to six times in a row and then once per interval.',
  }),
  check_output_max_size: int('checkOutputMaxSize', {
    default: 4096,
    help: "The maximum size of a check's stored output, in bytes.",
  }),
  discard_check_output: bool('discardCheckOutput', {
    reloadable: true,
    help: 'Discards the output of checks instead of storing it.',
  }),
  disable_remote_exec: bool('disableRemoteExec', {
    default: true,
    help: 'Refuses to run commands sent with `portolan exec`.',
  }),
  'connect.enabled': bool('connect.enabled', {
    dev: true,
    help: 'Enables the service mesh CA, which signs certificates for services.',
  }),
  'connect.ca_config': computed('connect.caConfig', 'freeform', {
    help: 'The initial settings of a new CA, such as `leaf_cert_ttl` and `root_cert`. Use `portolan connect ca set-config` to change them later.',
  }),
};
