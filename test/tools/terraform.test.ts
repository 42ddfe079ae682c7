// Terraform keeps its state in the key-value store and manages resources with the Consul provider. A plan after an
// apply is empty only if every resource reads back as it was written.
import { generateKeyPairSync } from 'node:crypto';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Network } from '../helpers/agents/namespaces.ts';
import { programPath, terraformPlugins } from '../helpers/programs/conda-programs.ts';
import { testMs, ToolCluster } from './support/cluster.ts';
import { describeTool } from './support/programs.ts';

const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });

describeTool(['Terraform', 'Terraform provider for Consul'], () => {
  let network: Network;
  let cluster: ToolCluster;
  let token: string;

  /** Runs a command that must succeed, and returns its output. */
  async function terraform(...args: readonly string[]): Promise<string> {
    const { code, output } = await cluster.run([programPath('Terraform'), ...args, '-no-color', '-input=false'], {
      CONSUL_HTTP_TOKEN: token,
      TF_VAR_public_key: publicKey.export({ type: 'spki', format: 'pem' }),
    });
    expect(code, output).toBe(0);
    return output;
  }

  beforeAll(async () => {
    network = new Network();
    cluster = new ToolCluster(network.addHost('terraform'));
    await cluster.start();
    token = await cluster.createToken('terraform');
    copyFileSync(join(import.meta.dirname, 'fixtures/main.tf'), join(cluster.host.directory, 'main.tf'));
    await terraform('init', `-plugin-dir=${terraformPlugins}`);
  }, testMs);
  afterAll(async () => {
    await cluster?.close();
    network?.close();
  });

  test.each([
    ['created', 1],
    ['updated', 2],
  ])('a second plan is empty after the resources are %s', async (_, revision) => {
    await terraform('apply', '-auto-approve', `-var=revision=${revision}`);
    expect(await cluster.get('/v1/kv/app/revision?raw')).toBe(revision);
    expect(await terraform('plan', '-detailed-exitcode', `-var=revision=${revision}`)).toContain('No changes.');
  });

  test('destroy removes the resources and leaves an empty state in the key-value store', async () => {
    await terraform('destroy', '-auto-approve', '-var=revision=2');
    expect(await cluster.get('/v1/kv/terraform/state?raw')).toMatchObject({ resources: [] });
    for (const path of [
      'config/service-defaults',
      'acl/roles',
      'acl/binding-rules',
      'catalog/service/app-db',
      'query',
    ]) {
      expect(await cluster.get(`/v1/${path}`), path).toEqual([]);
    }
    expect(cluster.deniedRequests).toEqual([]);
  });
});
