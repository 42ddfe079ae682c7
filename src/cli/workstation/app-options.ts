/** The options that several `app` commands share. */
import { options } from './option-syntax.ts';

export const fileHelp = 'A Compose file. Repeat the option to merge several files.';
export const fileOption = options({ '-f, --file=FILE': fileHelp });

export const projectOptions = options({
  '-p, --project-name=NAME': 'The name of the Compose project.',
  '--profile=NAME': 'Enable a Compose profile. The option can be repeated.',
  '--env-file=FILE': 'Read the variables for the Compose file from this file instead of .env.',
  '--project-directory=DIR': 'The base of relative paths. The default is the directory of the first Compose file.',
  '--skip-host=HOST': 'Leave out a host that does not respond.',
});

export const planOptions = options({
  '--no-strict': 'Only warn about what is probably wrong.',
  '--pull=always|missing|never': 'When to pull images. "always" also updates the images of services that store data.',
  '--build': 'Also rebuild the images of services that store data, and images with an earlier tag.',
  '--no-build': 'Build no image.',
});

export const unlistedOption = options({
  '--ignore-unlisted': 'Ignore the members of the cluster that the list of hosts lacks.',
});

export const taskVolumesOption = options({
  '--confirm-volumes=SERVICE':
    "Let the service get another volume, or confirm that the command starts no second server on a store's data.",
});

const volumesOption = options({
  '--confirm-volumes=SERVICE': 'Let a service lose access to its data, or share it with a second server.',
});

export const rolloutOptions = {
  ...planOptions,
  ...unlistedOption,
  ...volumesOption,
  ...options({
    '--dry-run': 'Pull and build the images, print the plan, and change no container.',
    '--force-recreate': 'Also replace the containers that have not changed.',
    '--strict': 'Stop for what is probably wrong. This is the default.',
  }),
};

export const processOptions = options({
  '--host=HOST': 'Run the command on this host.',
  '-e, --env=KEY=VALUE': 'Set an environment variable. The option can be repeated.',
  '-u, --user=USER': 'Run the command as this user.',
  '-w, --workdir=DIR': 'Run the command in this directory of the container.',
  '-T, --no-tty': 'Do not allocate a pseudo-terminal.',
});
