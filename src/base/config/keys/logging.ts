/** The keys for the log, metrics and the process. */
import { bool, computed, duration, int, list, noField, text } from './key-types.ts';

export const loggingKeys = {
  log_level: text('log.level', {
    default: 'INFO',
    empty: 'unset',
    reloadable: true,
    help: '`trace`, `debug`, `info`, `warn` or `error`.',
  }),
  log_json: bool('log.json', { help: 'Logs one JSON object per line.' }),
  log_file: text('log.file', { help: 'A file for the log, besides standard output.' }),
  log_rotate_duration: duration('log.rotateDurationMs', {
    default: '24h',
    zero: 'default',
    negative: 'ignored',
    help: 'The age at which the log file is rotated.',
  }),
  log_rotate_bytes: int('log.rotateBytes', {
    default: 0,
    help: 'The size at which it is rotated. 0 means unlimited.',
  }),
  log_rotate_max_files: int('log.rotateMaxFiles', {
    default: 0,
    help: 'The rotated files to keep. 0 keeps all.',
  }),
  pid_file: text('pidFile', { help: 'A file for the process ID.' }),
  disable_update_check: bool('disableUpdateCheck', {
    dev: true,
    help: 'Has no effect, because the agent never checks for updates.',
  }),
  disable_anonymous_signature: noField('bool', {
    help: 'Has no effect.',
  }),
  'telemetry.prometheus_retention_time': computed('telemetry.prometheusRetentionMs', 'string', {
    help: 'How long idle metrics are retained. A value above 0 enables `/v1/agent/metrics?format=prometheus`. Default: `10m` with the registrator or a cluster secret, and otherwise `0s`.',
  }),
  'telemetry.metrics_prefix': text('telemetry.metricsPrefix', {
    default: 'consul',
    help: 'The prefix of every metric name.',
  }),
  'telemetry.disable_hostname': bool('telemetry.disableHostname', {
    help: 'Omits the host name from the names of gauges.',
  }),
  'telemetry.filter_default': bool('telemetry.filterDefault', {
    default: true,
    help: 'Keeps metrics that match no filter.',
  }),
  'telemetry.prefix_filter': computed('telemetry.allowedPrefixes', 'strings', {
    help: 'The metric name prefixes to keep (`"+consul.dns"`) or drop (`"-consul.http"`).',
  }),
  'telemetry.statsd_address': text('telemetry.statsdAddress', {
    help: 'The statsd, statsite or DogStatsD server that receives the metrics.',
  }),
  'telemetry.statsite_address': text('telemetry.statsiteAddress', {
    describedWith: 'telemetry.statsd_address',
  }),
  'telemetry.dogstatsd_addr': text('telemetry.dogstatsdAddress', {
    describedWith: 'telemetry.statsd_address',
  }),
  'telemetry.dogstatsd_tags': list('telemetry.dogstatsdTags', {
    help: 'Additional tags for DogStatsD.',
  }),
};
