import type { Command } from '../../command.ts';
import {
  fileHelp,
  fileOption,
  planOptions,
  processOptions,
  projectOptions,
  rolloutOptions,
  taskVolumesOption,
  unlistedOption,
} from '../../workstation/app-options.ts';
import { options } from '../../workstation/option-syntax.ts';
import { scriptCommand } from '../../workstation/script-command.ts';

const common = { ...fileOption, ...projectOptions };
const withoutFile = 'With -p and no file option, no Compose file is needed.';
const passThrough =
  'Options come before SERVICE. The terminal, standard input and output, and the exit code pass through.';

const appDeploy = scriptCommand({
  name: 'app deploy',
  operands: '[FILE]',
  summary: 'Deploy a Compose application to the cluster',
  description: [
    'Deploys a Compose application over SSH to the hosts that its keys x-portolan and x-hosts name. The deployment is planned on this machine, and replaces only the containers that have changed.',
    '"portolan deploy" is the short form of "portolan app deploy".',
  ],
  flags: {
    ...common,
    ...rolloutOptions,
    ...options({ '--remove-orphans': 'Remove the services that are no longer in the file.' }),
  },
});

export const deploy = scriptCommand({ ...appDeploy.documentation, name: 'deploy' });

export const app: readonly Command[] = [
  appDeploy,
  scriptCommand({
    name: 'app rollout',
    operands: 'FILE SERVICE [HOST...]',
    summary: 'Deploy one service',
    description: ['Deploys one service to the named hosts, or to those on which it runs.'],
    flags: { ...common, ...rolloutOptions },
  }),
  scriptCommand({
    name: 'app remove',
    operands: '[FILE]',
    summary: 'Remove an application and keep its volumes',
    description: [
      "Removes an application's containers, networks and copied files, and keeps its volumes.",
      withoutFile,
    ],
    flags: {
      ...common,
      ...unlistedOption,
      ...options({
        '--confirm-volumes=SERVICE': 'Remove a store although its data is in an anonymous volume.',
        '--dry-run': 'Print the plan, and remove nothing.',
      }),
    },
  }),
  scriptCommand({
    name: 'app config',
    operands: '[FILE]',
    summary: 'Print the Compose file that each host gets',
    description: [
      'Prints the Compose file that each host gets, with the derived resolver, ports and files. These depend on the images, so it pulls and builds those as a dry run does.',
    ],
    flags: { ...common, ...planOptions, ...unlistedOption },
  }),
  scriptCommand({
    name: 'app ps',
    operands: '[SERVICE...]',
    summary: "List an application's containers on all hosts",
    description: [
      'Lists the hosts, image and state of each service, including workers and missing containers.',
      withoutFile,
    ],
    flags: { ...common, ...options({ '--format=table|json': 'The output format. The default is "table".' }) },
  }),
  scriptCommand({
    name: 'app logs',
    operands: '[SERVICE...]',
    summary: "Show an application's logs from all hosts",
    description: [
      'Merges the logs from all hosts, and labels each line with its host and container. It continues without a host that does not respond.',
      withoutFile,
    ],
    flags: {
      ...projectOptions,
      ...options({
        '--file=FILE': fileHelp,
        '-f, --follow': 'Print new lines until the command is interrupted.',
        '--since=TIME': 'Show the lines after a timestamp, or after a relative time such as 10m.',
        '--until=TIME': 'Show the lines before a timestamp, or before a relative time such as 10m.',
        '-n, --tail=LINES': "Show only this number of lines from the end of each container's log.",
        '-t, --timestamps': 'Show the time of each line.',
        '--host=HOST': 'Show only the logs from this host.',
      }),
    },
  }),
  scriptCommand({
    name: 'app exec',
    operands: 'SERVICE COMMAND...',
    summary: 'Run a command in a running container of a service',
    description: ['Finds a running container of a service, and runs a command in it.', passThrough, withoutFile],
    wrapsCommand: true,
    flags: {
      ...common,
      ...processOptions,
      ...options({
        '--index=NUMBER': 'Select one of several containers by its position in "app ps", from 1.',
        '--privileged': 'Give the command extended privileges.',
        '-d, --detach': 'Run the command in the background.',
        '--strict': 'Refuse a Compose file that names only hosts of another cluster. This is the default.',
        '--no-strict': 'Only warn about such a file.',
      }),
    },
  }),
  scriptCommand({
    name: 'app run',
    operands: 'SERVICE [COMMAND...]',
    summary: 'Run a one-off task in a new container of a service',
    description: [
      'Runs a one-off task, such as a migration, with the image, settings and files that a deployment would give the service. It starts no dependency. The container receives no calls, and is removed afterwards.',
      passThrough,
    ],
    wrapsCommand: true,
    flags: {
      ...common,
      ...planOptions,
      ...processOptions,
      ...taskVolumesOption,
      ...options({
        '--entrypoint=COMMAND': "Replace the image's entry point.",
        '-i, -t, --no-deps, --rm': 'Accepted for compatibility with Compose. These options change nothing.',
      }),
    },
  }),
];
