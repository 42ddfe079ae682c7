// Opens the catalog's pages for a failed HEALTHCHECK on real Docker, whose text only the host's report has.
import { describe, expect, test } from 'vitest';
import { cannotRun, DockerHost } from './docker-host.ts';

describe.skipIf(cannotRun)("the text of a container's failed probe", { timeout: 180_000 }, () => {
  const host = new DockerHost();
  const cause = 'FATAL the password is wrong';

  test('is shown to a token with agent:read, and any other token is told what it needs', async () => {
    await host.restartWith({ acl: { enabled: true, default_policy: 'allow', tokens: { master: 'root' } } });
    const policy = { Name: 'catalog', Rules: 'agent_prefix "" { policy = "deny" }' };
    await expect.poll(async () => (await host.agent.put('/v1/acl/policy', policy, 'root')).status).toBe(200);
    const { json } = await host.agent.put('/v1/acl/token', { Policies: [{ Name: policy.Name }] }, 'root');
    await host.serve('web', `--health-cmd=echo ${cause}; exit 1`, '--health-interval=1s', '--health-retries=1');
    const main = host.page.getByRole('main');
    const paths = ['services', 'services/web', 'services/web/instances/host/web'];
    for (const path of paths) {
      await host.open(path);
      await main.getByText(cause).first().waitFor();
    }

    await host.page.evaluate(`sessionStorage.setItem('portolan-token', '${(json as { SecretID: string }).SecretID}')`);
    for (const path of paths.slice(1)) {
      await host.open(path);
      await main.getByText('agent:read').first().waitFor();
      expect(await main.innerText()).not.toContain(cause);
    }
  });
});
