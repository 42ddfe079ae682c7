import { attempt, CliError, command } from '../command.ts';
import { namespaceFlag, serverFlags } from '../shared-flags.ts';
import { servicesFromFiles } from '../shared/services/service-files.ts';

export const servicesDeregister = command({
  name: 'services deregister',
  operands: '[FILE ...]',
  summary: 'Deregister services from the agent',
  description: [
    'Deregisters the service with the given -id, or the services that are defined in the given configuration files. The command succeeds even if a service does not exist.',
  ],
  flags: {
    ...serverFlags,
    ...namespaceFlag,
    id: { kind: 'string', value: 'ID', help: 'ID of the service.' },
  },
  async run({ values, args, out, client }) {
    const { id = '' } = values;
    if (args.length === 0 && id === '') {
      throw new CliError('Service deregistration requires at least one argument or -id.');
    }
    if (args.length > 0 && id !== '') throw new CliError('Service deregistration requires arguments or -id, not both.');
    const ids = id !== '' ? [id] : servicesFromFiles(args).map((service) => service.id || service.name);
    for (const each of ids) {
      await attempt(
        `Error deregistering service ${JSON.stringify(each)}`,
        client().ok('PUT', `/v1/agent/service/deregister/${each}`),
      );
      out(`Deregistered service: ${each}`);
    }
    return 0;
  },
});
