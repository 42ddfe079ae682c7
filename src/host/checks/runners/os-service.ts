/** OS service checks query the state of a systemd unit. */
import type { ProcessRunner } from '../../../base/interfaces/index.ts';
import type { CheckStatus } from '../../../base/model/index.ts';
import type { CheckRunner } from '../runner.ts';

/** The check status for each unit state. All other states are critical. */
const statuses: Readonly<Record<string, CheckStatus>> = {
  active: 'passing',
  reloading: 'passing',
  activating: 'warning',
  deactivating: 'warning',
};
/** The output limit, in bytes. `systemctl is-active` prints only one word. */
const outputBytesMax = 512;

export function osServiceRunner(options: {
  readonly name: string;
  readonly timeoutMs: number;
  readonly processRunner: ProcessRunner;
}): CheckRunner {
  const { name, timeoutMs, processRunner } = options;
  return {
    async run(report, signal) {
      // `--` prevents the name from being parsed as an option.
      const argv = ['systemctl', 'is-active', '--', name];
      const { output, startError, timedOut } = await processRunner.run(argv, { timeoutMs, outputBytesMax, signal });
      const state = Buffer.from(output).toString('utf8').trim();
      if (startError !== undefined || timedOut || !/^[a-z-]+$/.test(state)) {
        const reason = startError ?? (timedOut ? `timed out after ${timeoutMs} ms` : state.split('\n', 1)[0]);
        report({ status: 'critical', output: `Failed to query service "${name}" with systemctl: ${reason}` });
        return;
      }
      const status = statuses[state] ?? 'critical';
      report({
        status,
        output: status === 'passing' ? `Service "${name}" is healthy` : `Service "${name}" is ${state}`,
      });
    },
  };
}
