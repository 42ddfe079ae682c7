import { attempt, command } from '../command.ts';
import { clientFlags } from '../flags.ts';

export const reload = command({
  name: 'reload',
  summary: "Reload the agent's configuration",
  description: [
    "Reloads the agent's configuration. Unlike SIGHUP, this command reports an error if the new configuration is invalid.",
  ],
  flags: clientFlags,
  async run({ out, client }) {
    await attempt('Error reloading', client().ok('PUT', '/v1/agent/reload'));
    out('Configuration reload triggered');
    return 0;
  },
});
