import { decodeUtf8 } from '../../../base/codec/index.ts';
import type { AgentClient } from '../../../api-client/index.ts';
import type { VirtualAddressesView } from '../../../base/model/index.ts';
import { CliError, command } from '../../command.ts';
import { loadText } from '../../input.ts';
import { oneOf } from '../../shared-flags.ts';
import { formatApplicationTable } from '../../shared/containers/application-table.ts';
import { formatTable } from '../../text-formatting.ts';

export const deploymentPlan = command({
  name: 'deployment-plan',
  summary: 'Plan a deployment for deploy/cluster.sh',
  description: [
    'Reads a resolved Compose file and the state of the hosts from standard input, and prints the steps of "cluster.sh deploy" or of another command for applications. The plan and the reasons for a refusal go to standard error. The script runs this command for you.',
    'A plan does not need a running agent. The command changes nothing, and does not store its input.',
    // The script looks for this sentence.
    'Report format: 5.',
  ],
  flags: {
    prepare: { kind: 'bool', help: 'Print the steps that pull and build the images, and that find what has changed.' },
    derive: {
      kind: 'bool',
      help: 'Print the steps that add resolvers, cluster ports and copied files to the Compose file.',
    },
    command: { kind: 'string', value: 'NAME', help: 'Plan ps, logs, exec or run instead of a deployment.' },
    only: { kind: 'list', value: 'NAME', help: 'A service for ps, logs or exec. Can be repeated.' },
    index: { kind: 'int', value: 'NUMBER', help: 'The position of the container for exec, from 1.' },
    format: { kind: 'string', value: 'FORMAT', help: 'The format of ps: table (default) or json.' },
    pull: { kind: 'string', value: 'POLICY', help: 'Pull the images always, if they are missing, or never.' },
    build: { kind: 'bool', help: 'Build each image that can be built.' },
    'no-build': { kind: 'bool', help: 'Build no image.' },
    service: { kind: 'string', value: 'NAME', help: 'Plan the rollout of this service. Default: all services.' },
    host: { kind: 'list', value: 'HOST', help: 'A host of the rollout. Can be repeated.' },
    'confirm-volumes': {
      kind: 'list',
      value: 'NAME',
      help: 'Let this service lose access to its data, or share it with a second server. Can be repeated.',
    },
    'force-recreate': { kind: 'bool', help: 'Replace containers that have not changed.' },
    strict: { kind: 'bool', help: 'Refuse what is only probably wrong, instead of warning.' },
    'remove-orphans': { kind: 'bool', help: 'Remove the services that are no longer in the file.' },
    remove: { kind: 'bool', help: "Remove all of the application's containers and networks." },
    capabilities: {
      kind: 'bool',
      help: 'Print the features of the local agent that a deployment may need, and read no input.',
    },
    verify: { kind: 'bool', help: 'Fail if the deployment is incomplete, and print the steps that test its result.' },
  },
  async run({ io, values, args, client, out, warn }) {
    if (args.length > 0) throw new CliError(`Too many arguments (expected 0, got ${args.length})`, { usage: true });
    if (values.capabilities === true) {
      out((await hasPrivatePorts(client())) ? 'private-ports' : 'no-private-ports');
      return 0;
    }
    const { formatStep, ReportError, ...planners } = await import('../../../deployment/index.ts');
    const report = await loadText('Error reading the report', '-', io, decodeUtf8);
    if (values.build === true && values['no-build'] === true)
      throw new CliError('--build and --no-build exclude each other');
    // The user has given the script --format and --pull, so their errors name them with two dashes.
    const isJson = oneOf('-format', values.format, ['table', 'json']) === 'json';
    const planListing: typeof planners.planLogs = (...input) =>
      planners.planListing(...input, isJson ? (rows) => JSON.stringify(rows, undefined, 2) : formatApplicationTable);
    const subject = oneOf('command', values.command, ['ps', 'logs', 'exec', 'run']);
    const { prepare, plan } = {
      deployment: { prepare: planners.planPreparation, plan: planners.planDeployment },
      verification: { prepare: planners.planVerificationPreparation, plan: planners.planVerification },
      run: { prepare: planners.planPreparation, plan: planners.planTask },
      ps: { prepare: planners.planListingPreparation, plan: planListing },
      logs: { prepare: planners.planListingPreparation, plan: planners.planLogs },
      exec: { prepare: planners.planListingPreparation, plan: planners.planExec },
    }[subject ?? (values.verify === true ? 'verification' : 'deployment')];
    try {
      const planner = values.derive === true ? planners.planDerivation : values.prepare === true ? prepare : plan;
      const { refusals, warnings, rows, copies, paths, steps } = planner(report, {
        service: values.service,
        isTask: subject === 'run',
        only: values.only ?? [],
        index: values.index,
        hosts: values.host ?? [],
        confirmedVolumes: (values['confirm-volumes'] ?? []).flatMap((names) => names.split(',')),
        forcesRecreation: values['force-recreate'] === true,
        pull: oneOf('-pull', values.pull, ['always', 'missing', 'never']),
        builds: values['no-build'] === true ? false : values.build,
        isStrict: values.strict === true,
        removal: values.remove === true ? 'application' : values['remove-orphans'] === true ? 'orphans' : undefined,
      });
      if (refusals.length > 0) throw new CliError(refusals.map((text) => `${text}\n`).join('\n'));
      if (rows.length > 0) warn(formatTable([['SERVICE', 'HOST', 'ACTION', 'IMAGE'], ...rows]));
      if (copies.length > 0) warn(`\n${formatTable([['COPY', 'TO', 'BYTES'], ...copies])}`);
      if (paths.length > 0) warn(`\n${formatTable([['VOLUME OR PATH', 'HOST', 'MOUNTED AS'], ...paths])}`);
      for (const text of warnings) warn(`Warning: ${text}`);
      for (const step of steps) out(formatStep(step));
      out('end');
      return 0;
    } catch (error) {
      throw error instanceof ReportError ? new CliError(error.message) : error;
    }
  },
});

/** A host whose services are not listed gets no token. The feature is then assumed, and the connections test it. */
function hasPrivatePorts(agent: AgentClient): Promise<boolean> {
  return agent.json<VirtualAddressesView>('GET', '/v1/agent/virtual-addresses').then(
    (view) => view.hasPrivatePorts === true,
    () => true,
  );
}
