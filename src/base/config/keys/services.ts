/** The keys for services, checks, watches and the service mesh. */
import { checkKeys, serviceKeys, watchKeys } from './definitions.ts';
import { bool, computed, duration, int } from './key-types.ts';

export const serviceAndCheckKeys = {
  service: computed(
    'services',
    { blocks: serviceKeys, alone: true },
    { reloadable: true, help: 'Defines [services](#keys-of-a-service).' },
  ),
  services: computed('services', { blocks: serviceKeys }, { reloadable: true, describedWith: 'service' }),
  check: computed(
    'checks',
    { blocks: checkKeys, alone: true },
    { reloadable: true, help: 'Defines [checks](#keys-of-a-check) of the node, or of the service in `service_id`.' },
  ),
  checks: computed('checks', { blocks: checkKeys }, { reloadable: true, describedWith: 'check' }),
  watches: computed(
    'watches',
    { blocks: watchKeys },
    { reloadable: true, help: 'Defines [handlers that run when data changes](#keys-of-a-watch).' },
  ),
  enable_script_checks: bool('enableRemoteScriptChecks', {
    help: 'Allows checks that run commands, even from the HTTP API.',
  }),
  enable_local_script_checks: computed('enableLocalScriptChecks', 'bool', {
    help: 'Allows them in configuration files. Default: `enable_script_checks`.',
  }),
  check_update_interval: duration('checkUpdateIntervalMs', {
    default: '5m',
    reloadable: true,
    help: "How often a change of only a check's output reaches the servers. A failing check also sends it after 2 s, up to six times in a row.",
  }),
  check_output_max_size: int('checkOutputMaxSize', {
    default: 4096,
    help: 'The bytes of output that a check stores.',
  }),
  discard_check_output: bool('discardCheckOutput', {
    reloadable: true,
    help: 'Stores no output of checks.',
  }),
  disable_remote_exec: bool('disableRemoteExec', {
    default: true,
    help: 'Refuses the commands of `portolan exec`.',
  }),
  'connect.enabled': bool('connect.enabled', {
    dev: true,
    help: 'Enables the service mesh CA.',
  }),
  'connect.ca_config': computed('connect.caConfig', 'freeform', {
    help: 'The initial settings of the CA, such as `leaf_cert_ttl` and `root_cert`. Change them later with `portolan connect ca set-config`.',
  }),
};
