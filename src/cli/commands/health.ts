import { UnexpectedResponseError } from '../../api-client/index.ts';
import { attempt, CliError, command, expectNoArgs } from '../command.ts';
import { clientFlags } from '../flags.ts';

/**
 * The request timeout, in ms. It is below the image's HEALTHCHECK timeout, so that Docker records the error message.
 */
const healthTimeoutMs = 2_500;
/** A response with this status or higher means that the agent is unhealthy. */
const serverErrorMin = 500;

export const health = command({
  name: 'health',
  summary: 'Ask the agent whether it works: exit code 0 if it answers',
  description: [
    'For HEALTHCHECK lines and scripts. Exit code 0 when the agent answers, else 1 with the reason. A cluster without a',
    'leader is no fault of this agent, and restarting it would not help; with -leader that is exit code 1, too.',
  ],
  flags: {
    ...clientFlags,
    leader: { kind: 'bool', help: 'Fail also when the agent knows no leader of the cluster.' },
  },
  async run({ args, values, out, client }) {
    expectNoArgs(args);
    if (values.leader !== true) {
      await attempt(
        'Error querying agent',
        requireAlive(client().ok('GET', '/', { timeoutMs: healthTimeoutMs, isSimpleGet: true })),
      );
      out('The agent answers');
      return 0;
    }
    const leader = await attempt(
      'Error querying agent',
      client().json<string>('GET', '/v1/status/leader', { timeoutMs: healthTimeoutMs, isSimpleGet: true }),
    );
    if (leader === '') throw new CliError('The agent answers but the cluster has no leader');
    out(`Leader: ${leader}`);
    return 0;
  },
});

/** Accepts any response below 500. The root path is used because it needs neither a server nor an ACL token. */
async function requireAlive(request: Promise<unknown>): Promise<void> {
  try {
    await request;
  } catch (error) {
    const hasResponded = error instanceof UnexpectedResponseError && error.status < serverErrorMin;
    if (!hasResponded) throw error;
  }
}
