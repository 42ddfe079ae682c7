// Tests request bodies from newer Consul clients, which send all of their fields, mostly empty. An unknown field is
// ignored if it is empty. Otherwise the request is rejected with the field's name, so that no setting is silently lost.
import { describe, expect, test } from 'vitest';
import { checkRegistration, serviceRecord } from '../../../../src/agent/local/definition-conversion.ts';
import { decodeShape, encodeShape } from '../../../../src/base/codec/index.ts';
import { registerBody } from '../../../../src/http/json/catalog-body.ts';
import { decodeConfigEntry } from '../../../../src/http/json/config-entry.ts';
import { decodeBody } from '../../../../src/http/json/decode.ts';
import { serviceDefinitionBody } from '../../../../src/http/json/definition-body.ts';
import { agentServiceView, checkView, serviceView } from '../../../../src/http/json/record-view.ts';
import { txnBody } from '../../../../src/http/json/txn-body.ts';
import { callShapes } from '../../../../src/base/model/wire/index.ts';

const bytes = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

const check = {
  Node: 'n1',
  CheckID: 'c1',
  Name: 'c',
  Status: 'passing',
  ServiceTags: null,
  Type: '',
  ExposedPort: 0,
  CreateIndex: 0,
  Definition: { Interval: '10s', HTTP: 'http://x/', TLSServerName: '', UDP: '', OSService: '', SessionName: '' },
};

describe('empty fields of newer versions', () => {
  test('empty fields of newer versions are ignored in a catalog registration with checks', () => {
    const body = { Node: 'n1', Address: '10.0.0.9', Locality: null, PeerName: '', Checks: [check] };
    expect(decodeBody(bytes(body), registerBody).Checks?.[0]).toMatchObject({
      CheckID: 'c1',
      Definition: { HTTP: 'http://x/', Interval: 10e9 },
    });
  });

  test('empty fields of newer versions are ignored in a transaction with a check', () => {
    const body = [{ Check: { Verb: 'set', Check: check } }];
    expect(decodeBody(bytes(body), txnBody).Ops?.[0]?.Check?.Check.CheckID).toBe('c1');
  });

  test('empty fields of newer versions are ignored in a service and a config entry', () => {
    const later = {
      Locality: {},
      EnvoyExtensions: [],
      Destination: null,
      TransparentProxy: { OutboundListenerPort: 0 },
    };
    expect(decodeBody(bytes({ Name: 'web', ...later }), serviceDefinitionBody)).toEqual({
      name: 'web',
      locality: null,
    });
    expect(decodeConfigEntry({ Kind: 'service-defaults', Name: 'web', ...later })).toMatchObject({ Name: 'web' });
  });
});

test.each([{ Bogus: 1 }, { Bogus: 'x' }, { Bogus: { A: true } }, { Bogus: [1] }])(
  'a non-empty unknown field is rejected by name: %j',
  (field) => {
    expect(() => decodeBody(bytes({ Node: 'n1', ...field }), registerBody)).toThrow('json: unknown field "Bogus"');
  },
);

test('an operation of an unknown kind is rejected even if it is empty', () => {
  expect(() => decodeBody(bytes([{ Bogus: {} }]), txnBody)).toThrow('json: unknown field "Bogus"');
});

describe('supported fields of newer versions', () => {
  const place = { SocketPath: '/run/web.sock', Locality: { Region: 'eu-west-1', Zone: 'a' } };

  test('newer fields of a service survive a round trip through the catalog', () => {
    const definition = decodeBody(bytes({ Name: 'web', ...place }), serviceDefinitionBody);
    const record = serviceRecord({ ...definition, name: 'web' });
    const { request } = callShapes['Catalog.Register'];
    const registration = { ...request.zero, Node: 'n1', Service: record };
    const { Service } = decodeShape(request, encodeShape(request, registration));
    expect(Service).toMatchObject(place);
    expect(serviceView({ ...record, ...Service })).toMatchObject(place);
    expect(agentServiceView(record)).toMatchObject(place);
    // Unset fields are omitted, so the encoding for older servers does not change.
    expect(Object.keys(serviceRecord({ name: 'web' }))).not.toContain('SocketPath');
  });

  test.each([
    ['udp', { UDP: '127.0.0.1:53' }],
    ['h2ping', { H2PING: '127.0.0.1:443', H2PingUseTLS: true }],
    ['os_service', { OSService: 'nginx' }],
    ['tcp', { TCP: '127.0.0.1:443', TCPUseTLS: true, TLSServerName: 'web.example' }],
    ['http', { HTTP: 'http://127.0.0.1/', DisableRedirects: true }],
  ])('newer fields of a %s check survive a round trip through the catalog', (type, fields) => {
    const body = { Name: 'web', Check: { ...fields, Interval: '10s', FailuresBeforeWarning: 2 } };
    const [definition] = decodeBody(bytes(body), serviceDefinitionBody).checks ?? [];
    expect(definition).toMatchObject({ intervalMs: 10_000, failuresBeforeWarning: 2 });
    expect(checkRegistration('n1', undefined, { ...definition, id: 'c' }).check.Type).toBe(type);

    const given = { Node: 'n1', Address: '10.0.0.9', Check: { ...check, Definition: fields } };
    const { request } = callShapes['Catalog.Register'];
    const decoded = { ...request.zero, ...decodeBody(bytes(given), registerBody) };
    const { Check } = decodeShape(request, encodeShape(request, decoded));
    expect(Check?.Definition).toMatchObject(fields);
    expect(checkView({ ...Check!, CreateIndex: 1, ModifyIndex: 1 })).toMatchObject({ Definition: fields });
  });
});
