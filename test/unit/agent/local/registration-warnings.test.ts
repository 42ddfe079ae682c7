import { describe, expect, test } from 'vitest';
import { serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { registrationWarnings } from '../../../../src/agent/local/registration-warnings.ts';
import type { ServiceDefinition } from '../../../../src/base/model/index.ts';

const warnings = (definition: Partial<ServiceDefinition>, before?: Partial<ServiceDefinition>): string[] =>
  registrationWarnings(
    serviceRecord({ name: 'web', ...definition }),
    before === undefined ? undefined : serviceRecord({ name: 'web', ...before }),
  ).map(({ message, fields }) => `${message}: ${JSON.stringify(fields)}`);

describe('warnings for a service that cannot be discovered or reached', () => {
  test.each([
    [{ name: 'com.acme.sales' }, /^Service name will not be discoverable via DNS: .*"com\.acme\.sales"/],
    [{ name: 'my svc' }, /^Service name will not be discoverable via DNS/],
    [{ tags: ['blue', ' green'] }, /^Service tag will not be discoverable via DNS: .*" green"/],
    [{ port: 70_000 }, /^Service port is out of range.*70000.*65535/],
    [{ port: -1 }, /^Service port is out of range/],
    [{ address: 'http://host:80' }, /^Service address is not a valid IP address or host name.*set the port in Port/],
    [{ address: 'host:80' }, /^Service address is not a valid IP address or host name/],
    [
      { taggedAddresses: { wan: { Address: 'http://x', Port: 1 } } },
      /^Service tagged address wan is not a valid IP address/,
    ],
  ])('the service definition %j causes a warning', (definition, text) => {
    expect(warnings(definition)).toEqual([expect.stringMatching(text)]);
  });

  test.each([
    { name: 'under_score' },
    { name: 'co:lon' },
    { tags: ['v1.0', 'urlprefix-/shop', 'traefik.enable=true'] },
    { address: '::1', port: 65_535 },
    { address: 'db.example.com' },
    { address: '/run/app.sock' },
  ])('the service definition %j causes no warning', (definition) => {
    expect(warnings(definition)).toEqual([]);
  });

  test('registering a service again repeats a warning only if the invalid value has changed', () => {
    const odd = { tags: [' green'], port: 70_000 };
    expect(warnings(odd, odd)).toEqual([]);
    expect(warnings({ ...odd, port: 70_001 }, odd)).toHaveLength(1);
  });
});
