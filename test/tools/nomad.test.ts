// Nomad runs a job with its Docker driver. The job's service and template get their tokens by logging in with a
// workload identity. Nomad and both agents run in the network namespace of a dedicated Docker engine.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { Host } from '../helpers/agents/namespaces.ts';
import { programPath } from '../helpers/programs/conda-programs.ts';
import { testMs, ToolCluster } from './support/cluster.ts';
import { describeTool } from './support/programs.ts';

interface Instance {
  readonly Service: { readonly ID: string; readonly Address: string; readonly Port: number };
  readonly Checks: readonly { readonly Type: string }[];
}

const jobFile = join(import.meta.dirname, 'fixtures/shop.nomad.hcl');
const authMethod = 'nomad-workloads';
const audience = 'consul.io';

function nomadConfig({ address, directory }: Host, engine: TestEngine, token: string): string {
  return `
    data_dir             = "${directory}/nomad"
    bind_addr            = "0.0.0.0"
    disable_update_check = true
    advertise {
      http = "${address}"
      rpc  = "${address}"
      serf = "${address}"
    }
    server {
      enabled          = true
      bootstrap_expect = 1
      # A missed heartbeat on a busy machine must not replace the allocations.
      heartbeat_grace = "10m"
    }
    client {
      enabled           = true
      network_interface = "${engine.hostInterface}"
      cpu_total_compute = 1000
      options = {
        "fingerprint.denylist" = "env_aws,env_azure,env_digitalocean,env_gce"
        "driver.allowlist"     = "docker"
      }
    }
    plugin "docker" {
      config {
        endpoint = "${engine.host}"
        gc {
          image = false
        }
      }
    }
    consul {
      token = "${token}"
      service_identity {
        aud = ["${audience}"]
        ttl = "1h"
      }
      task_identity {
        aud = ["${audience}"]
        ttl = "1h"
      }
    }`;
}

describeTool(
  ['Nomad'],
  () => {
    let directory: string;
    let engine: TestEngine;
    let cluster: ToolCluster;

    async function nomad(...args: readonly string[]): Promise<void> {
      const { code, output } = await cluster.run([programPath('Nomad'), ...args]);
      expect(code, output).toBe(0);
    }

    const instances = (query: string): Promise<readonly Instance[]> => cluster.get(`/v1/health/service/shop?${query}`);
    const loginTokens = (): Promise<readonly object[]> => cluster.get(`/v1/acl/tokens?authmethod=${authMethod}`);

    /** Waits until the only healthy instance with this tag serves this page, and returns it. */
    function waitForPage(tag: string, page: string): Promise<Instance> {
      return cluster.waitFor(`the page "${page}" from the ${tag} instance`, async () => {
        const [instance, other] = await instances(`passing&tag=${tag}`);
        if (instance === undefined || other !== undefined) return false;
        const response = await fetch(`http://${instance.Service.Address}:${instance.Service.Port}/`);
        return (await response.text()) === page && instance;
      });
    }

    async function createAuthMethod(): Promise<void> {
      await cluster.createPolicy('nomad-tasks');
      const Config = {
        JWKSURL: 'http://127.0.0.1:4646/.well-known/jwks.json',
        BoundAudiences: [audience],
        ClaimMappings: { nomad_service: 'nomad_service' },
      };
      // The request fails until Nomad has created its signing key.
      await cluster.waitFor('the auth method', () =>
        cluster.put<object>('/v1/acl/auth-method', { Name: authMethod, Type: 'jwt', Config }),
      );
      await cluster.put('/v1/acl/binding-rule', {
        AuthMethod: authMethod,
        Selector: '"nomad_service" in value',
        BindType: 'templated-policy',
        BindName: 'builtin/service',
        BindVars: { Name: '${value.nomad_service}' },
      });
      await cluster.put('/v1/acl/binding-rule', {
        AuthMethod: authMethod,
        Selector: '"nomad_service" not in value',
        BindType: 'policy',
        BindName: 'nomad-tasks',
      });
    }

    beforeAll(async () => {
      directory = mkdtempSync(join(tmpdir(), 'portolan-nomad-'));
      engine = await startEngine({ own: true });
      // The image gets a version tag, because Nomad would try to pull an image with the tag `latest` from a registry.
      await engine.docker('tag', 'acme/one', 'acme/one:v1');
      const host = new Host('nomad', engine.hostAddress, directory, basename(engine.netns), '');
      host.run('ip', 'route', 'delete', 'default');
      cluster = new ToolCluster(host);
      await cluster.start();
      const file = cluster.writeFile('nomad.hcl', nomadConfig(host, engine, await cluster.createToken('nomad')));
      // Nomad runs in its own mount and PID namespaces, so that its mounts and helper processes are removed when it is
      // killed.
      const isolation = ['unshare', '--mount', '--pid', '--mount-proc', '--kill-child'];
      cluster.startProgram([...isolation, programPath('Nomad'), 'agent', `-config=${file}`]);
      await createAuthMethod();
      await cluster.put('/v1/kv/config/greeting', 'hello');
      await cluster.put('/v1/agent/service/register', { Name: 'db', Port: 5432 });
    }, testMs);
    afterAll(async () => {
      await cluster?.close();
      await engine?.close();
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    }, testMs);

    test('Nomad registers its server and its client as healthy services', async () => {
      for (const name of ['nomad', 'nomad-client']) {
        await cluster.waitFor(`the service ${name}`, async () => {
          const healthy = await cluster.get<readonly Instance[]>(`/v1/health/service/${name}?passing`);
          return healthy.length > 0;
        });
      }
      expect(cluster.deniedRequests).toEqual([]);
    });

    test('a task logs in with its workload identities and registers a service with passing checks', async () => {
      await nomad('job', 'run', '-detach', '-var=release=v1', jobFile);
      const { Checks } = await waitForPage('live', 'v1 hello db:5432');
      // Nomad runs the script check itself and reports the result to a TTL check.
      expect(Checks.map(({ Type }) => Type)).toEqual(expect.arrayContaining(['http', 'tcp', 'ttl']));
      expect(await loginTokens()).toEqual(
        expect.arrayContaining([
          expect.objectContaining({
            TemplatedPolicies: [expect.objectContaining({ TemplateVariables: { name: 'shop' } })],
          }),
          expect.objectContaining({ Policies: [expect.objectContaining({ Name: 'nomad-tasks' })] }),
        ]),
      );
    });

    test('a template is rendered again when a key or a service changes', async () => {
      await cluster.put('/v1/kv/config/greeting', 'welcome');
      await cluster.put('/v1/agent/service/register', { Name: 'db', Port: 5433 });
      await waitForPage('live', 'v1 welcome db:5433');
    });

    test('a canary has its own tag until it is promoted, and then replaces the old instance', async () => {
      await nomad('job', 'run', '-detach', '-var=release=v2', jobFile);
      const canary = await waitForPage('canary', 'v2 welcome db:5433');
      await waitForPage('live', 'v1 welcome db:5433');
      // The command fails until Nomad has seen the checks of the canary pass.
      await cluster.waitFor('the promotion', () => nomad('job', 'promote', '-detach', 'shop').then(() => true));
      const live = await waitForPage('live', 'v2 welcome db:5433');
      expect(live.Service.ID).toBe(canary.Service.ID);
    });

    test('stopping the job removes its service and its tokens', async () => {
      await nomad('job', 'stop', '-detach', 'shop');
      await cluster.waitFor('the deregistration', async () => (await instances('')).length === 0);
      await cluster.waitFor('the logouts', async () => (await loginTokens()).length === 0);
      expect(cluster.deniedRequests).toEqual([]);
    });
  },
  () => engineSkipReason({ own: true }),
);
