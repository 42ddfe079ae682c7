import type { ProcessRunner } from '../../interfaces/index.ts';
/** Checks of a service of the operating system: systemd tells whether the unit runs. */
import type { CheckStatus } from '../../model/index.ts';
import type { CheckRunner } from '../runner.ts';

/** The states of a unit in one word; all others are critical. */
const statuses: Readonly<Record<string, CheckStatus>> = {
  active: 'passing',
  reloading: 'passing',
  activating: 'warning',
  deactivating: 'warning',
};
/** One word is expected. */
const outputBytesMax = 512;

export function osServiceRunner(options: {
  readonly name: string;
  readonly timeoutMs: number;
  readonly processRunner: ProcessRunner;
}): CheckRunner {
  const { name, timeoutMs, processRunner } = options;
  return {
    async run(report, signal) {
      // Nothing of the name can be taken for an option.
      const argv = ['systemctl', 'is-active', '--', name];
      const { output, startError, timedOut } = await processRunner.run(argv, { timeoutMs, outputBytesMax, signal });
      const state = Buffer.from(output).toString('utf8').trim();
      if (startError !== undefined || timedOut || !/^[a-z-]+$/.test(state)) {
        const reason = startError ?? (timedOut ? `no answer in ${timeoutMs} ms` : state.split('\n', 1)[0]);
        report({ status: 'critical', output: `Service "${name}" cannot be looked at by systemctl: ${reason}` });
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
