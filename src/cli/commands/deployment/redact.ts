import { redactPublishedText } from '../../../base/lib/index.ts';
import { command } from '../../command.ts';
import { readData } from '../../input.ts';

export const deploymentRedact = command({
  name: 'deployment-redact',
  summary: "Hide the secrets in a container's output",
  description: [
    'Copies standard input, and hides the secrets that it recognizes, as "doctor" does. deploy/cluster.sh runs this command for you.',
  ],
  flags: {},
  async run({ io, out }) {
    // A log need not be valid UTF-8, so its invalid bytes are replaced.
    const text = (await readData('-', io)).toString().replace(/\n$/, '');
    // Each line is redacted alone, so that an unclosed quote does not hide the lines after it.
    for (const line of text.split('\n')) out(redactPublishedText(line));
    return 0;
  },
});
