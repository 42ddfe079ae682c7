// Tests what the CLI tells an operator about settings that need a restart, certificates and a missing permission.
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { bundle } from '../helpers/agents/bundle.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { TestAuthority } from '../helpers/certificates.ts';
import { waitUntil } from '../helpers/wait.ts';

const token = 'b7e2c1d4-0000-4000-8000-000000000031';
const config = {
  acl: { enabled: true, default_policy: 'deny', tokens: { master: token, agent: token } },
  registrator: { enabled: false },
};

let agent: TestAgent;
beforeAll(async () => {
  agent = await TestAgent.start({ mode: 'dev', config });
});
afterAll(() => agent?.close());

function cli(args: readonly string[], secret = token): Promise<{ code: unknown; stdout: string; stderr: string }> {
  const env = { ...process.env, CONSUL_HTTP_ADDR: `127.0.0.1:${agent.ports.http}`, CONSUL_HTTP_TOKEN: secret };
  return new Promise((resolve) => {
    execFile(process.execPath, [bundle, ...args], { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

test('reload names the changed settings that need a restart, until they are reverted', async () => {
  const reloadable = { node_meta: { rack: '1' }, dns_config: { only_passing: true }, retry_join: ['127.0.0.1:1'] };
  agent.configure({
    ...config,
    ...reloadable,
    telemetry: { prometheus_retention_time: '1m' },
    enable_script_checks: true,
  });
  expect(await cli(['reload'])).toEqual({
    code: 0,
    stdout: 'Configuration reload triggered\n',
    stderr: expect.stringMatching(/restart.*: enable_script_checks, telemetry\.prometheus_retention_time\n$/),
  });
  agent.configure({ ...config, ...reloadable });
  expect(await cli(['reload'])).toMatchObject({ code: 0, stderr: '' });
});

test('validate and doctor report an expired CA certificate, and the problem ends when a reload replaces the certificate', async () => {
  const caFile = join(agent.directory, 'ca.pem');
  const validity = { notBeforeMs: Date.UTC(2020, 0, 1), notAfterMs: Date.UTC(2021, 0, 1) };
  writeFileSync(caFile, (await TestAuthority.create('old CA', validity)).cert);
  agent.configure({ ...config, ca_file: caFile });
  const cause = 'The CA certificate "old CA" (ca_file) expired at 2021-01-01T00:00:00Z';
  expect(await cli(['validate', agent.configFile])).toMatchObject({ code: 0, stderr: expect.stringContaining(cause) });

  await agent.put('/v1/agent/reload', undefined, token);
  const doctor = await cli(['doctor', '-metadata=never', '-format=json']);
  expect(doctor.code).toBe(1);
  expect(JSON.parse(doctor.stdout)).toMatchObject({
    problems: [{ code: 'certificate_expired', subject: 'ca_file', cause: expect.stringContaining(cause) }],
  });

  writeFileSync(caFile, (await TestAuthority.create()).cert);
  await agent.put('/v1/agent/reload', undefined, token);
  expect((await agent.get('/v1/agent/problems', token)).json).toEqual({ problems: [] });
});

test('doctor fails and says that it cannot read the problems without agent:read', async () => {
  const { code, stdout } = await cli(['doctor', '-metadata=never'], '');
  expect(code).toBe(1);
  expect(stdout).toMatch(/^The agent at .* cannot be read\.\n.*403.*\n.*agent:read.*viewer\.token/);
});

test('validate prints the warnings of a start, and doctor shows a skipped file without failing', async () => {
  const skipped = join(agent.directory, 'agent.conf');
  writeFileSync(skipped, 'log_level = "debug"');
  const check = { tcp: 'tcp://localhost:1', udp: 'localhost:1', interval: '10ms', timeout: '5ns' };
  const started = await TestAgent.start({
    mode: 'dev',
    config: { service: { name: 'my.app', check }, watches: [{ type: 'key', prefix: 'a', args: ['true'] }] },
    args: [`-config-file=${skipped}`],
  });
  onTestFinished(() => started.close());
  const warnings = (await cli(['validate', started.configFile, skipped])).stderr.trimEnd().split('\n');
  expect(warnings).toHaveLength(8);
  await waitUntil(
    () => `the log to have ${warnings.join('\n')}\n${started.log}`,
    () => warnings.every((warning) => started.log.includes(warning)),
  );

  // The doctor of another version fails for every unknown code in `problems`.
  const advisories = [{ code: 'config_file_skipped', subject: skipped }];
  expect((await started.get('/v1/agent/problems')).json).toMatchObject({ problems: [], advisories });
  const doctor = await cli(['doctor', '-metadata=never', '-format=json', `-http-addr=127.0.0.1:${started.ports.http}`]);
  expect([doctor.code, JSON.parse(doctor.stdout)]).toMatchObject([0, { problems: advisories }]);
});
