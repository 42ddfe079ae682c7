/** The `connect ca` commands manage the certificate authority of the service mesh. */
import { generateKeyPairSync } from 'node:crypto';
import { messageOf } from '../../../base/lib/index.ts';
import type { AgentSelf } from '../../../http/index.ts';
import { attempt, CliError, command, expectNoArgs } from '../../command.ts';
import { clientFlags, serverFlags } from '../../shared-flags.ts';
import { loadText, parseJsonText, readTextFile } from '../../input.ts';
import { indentedJson } from '../../json-output.ts';

const path = '/v1/connect/ca/configuration';

const getConfig = command({
  name: 'connect ca get-config',
  summary: 'Show the CA configuration',
  description: ["Prints the configuration of the service mesh's certificate authority (CA) as JSON."],
  flags: serverFlags,
  async run({ values, args, out, client }) {
    expectNoArgs(args);
    const config = await attempt(
      'Error querying CA configuration',
      client().json<Readonly<Record<string, unknown>>>('GET', path, { query: { stale: values.stale } }),
    );
    const { Provider, Config, State = null, ForceWithoutCrossSigning, CreateIndex, ModifyIndex } = config;
    // The fields are printed in the order that existing scripts expect.
    out(
      indentedJson(
        {
          Provider,
          Config,
          State,
          ...(ForceWithoutCrossSigning === true && { ForceWithoutCrossSigning }),
          CreateIndex,
          ModifyIndex,
        },
        '\t',
      ),
    );
    return 0;
  },
});

const setConfig = command({
  name: 'connect ca set-config',
  summary: 'Update the CA configuration',
  description: ["Updates the configuration of the service mesh's certificate authority (CA) from a JSON file."],
  flags: {
    ...serverFlags,
    'config-file': {
      kind: 'string',
      value: 'FILE',
      help: 'JSON file with the CA configuration, or - for standard input. Required.',
    },
  },
  async run({ io, values, args, out, client }) {
    expectNoArgs(args);
    const { 'config-file': file = '' } = values;
    if (file === '') throw new CliError('The -config-file flag is required');
    let body: string;
    try {
      body = file === '-' ? await loadText('Invalid text', file, io) : readTextFile(file);
    } catch (error) {
      throw new CliError(`Error reading config file: ${messageOf(error)}`, { cause: error });
    }
    try {
      parseJsonText(body);
    } catch (error) {
      throw new CliError(`Error parsing config file: ${messageOf(error)}`, { cause: error });
    }
    await attempt('Error setting CA configuration', client().ok('PUT', path, { body }));
    out('Configuration updated!');
    return 0;
  },
});

interface CaConfiguration {
  readonly Provider: string;
  readonly Config: Readonly<Record<string, unknown>> | null;
}

const rotate = command({
  name: 'connect ca rotate',
  summary: 'Replace the root of the built-in CA',
  description: [
    "Gives the service mesh's certificate authority (CA) in the primary datacenter a new private key, for which the leader creates a root. The other settings are kept. Existing certificates stay valid, and their holders get the new root with their next renewal.",
  ],
  flags: clientFlags,
  async run({ args, out, client }) {
    expectNoArgs(args);
    const agent = client();
    const { DebugConfig } = await attempt('Error querying agent', agent.json<AgentSelf>('GET', '/v1/agent/self'));
    const query = { dc: (DebugConfig['PrimaryDatacenter'] as string | undefined) || undefined };
    const { Provider, Config } = await attempt(
      'Error querying CA configuration',
      agent.json<CaConfiguration>('GET', path, { query }),
    );
    if (Provider !== 'consul') throw new CliError(`The provider "${Provider}" manages its own root.`);
    const { RootCert: _, ...settings } = Config ?? {};
    const body = JSON.stringify({ Provider, Config: { ...settings, PrivateKey: newPrivateKey(settings) } });
    await attempt('Error setting CA configuration', agent.ok('PUT', path, { query, body }));
    out('Replaced the root of the service mesh CA');
    return 0;
  },
});

/** Generates a key of the configured type and size, in the PEM forms that Consul servers accept too. */
function newPrivateKey({ PrivateKeyType, PrivateKeyBits }: Readonly<Record<string, unknown>>): string {
  const bits = Number(PrivateKeyBits ?? 0);
  return PrivateKeyType === 'rsa'
    ? generateKeyPairSync('rsa', { modulusLength: bits || 2048 }).privateKey.export({ type: 'pkcs1', format: 'pem' })
    : generateKeyPairSync('ec', { namedCurve: `P-${bits || 256}` }).privateKey.export({
        type: 'sec1',
        format: 'pem',
      });
}

export const connectCa = [getConfig, rotate, setConfig];
