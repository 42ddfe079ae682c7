// Regression tests for security fixes that Consul made after 1.8.7. consul-advisories.md maps the fixes to tests.
// oxlint-disable-next-line import/no-unassigned-import -- @peculiar/x509 requires this polyfill
import 'reflect-metadata';
import { execFile } from 'node:child_process';
import { webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Pkcs10CertificateRequestGenerator, SubjectAlternativeNameExtension } from '@peculiar/x509';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { encodeShape, shapes } from '../../src/base/codec/index.ts';
import { bundle } from '../helpers/agents/bundle.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';
import {
  createPolicy,
  createToken,
  manage,
  managementToken,
  primaryAcl,
  waitForStatus,
} from '../helpers/agents/acl.ts';

const recoverySecret = '0b6f5d0e-8a51-4c0c-b1d7-2f3e4a5b6c7d';
const markup = '<script>alert(1)</script>';
let agent: TestAgent;

beforeAll(async () => {
  const acl = { ...primaryAcl, tokens: { ...primaryAcl.tokens, agent_master: recoverySecret } };
  agent = await TestAgent.start({ config: { acl, connect: { enabled: true }, log_level: 'debug' } });
  await waitForStatus(agent, '/v1/acl/tokens', managementToken, 200);
});
afterAll(() => agent?.close());

async function tokenWith(rules: string): Promise<string> {
  return (await createToken(agent, { Policies: [await createPolicy(agent, rules)] })).SecretID;
}

/** Sends one request to the RPC port and returns the first bytes of the response, which contain the error text. */
async function rpc(method: string, body: object): Promise<string> {
  const socket = connect(agent.ports.server, '127.0.0.1');
  const parts = [
    { ServiceMethod: method, Seq: 1n },
    { Datacenter: 'dc1', ...body },
  ];
  socket.write(Buffer.concat([Buffer.of(0), ...parts.map((part) => encodeShape(shapes.any, part))]));
  const [response] = await once(socket, 'data');
  socket.destroy();
  return String(response);
}

describe('filter expressions', () => {
  const hidden = 'ab'.repeat(250);
  /** Returns a filter that exhausts the regular expression budget on the hidden value, but is cheap on short values. */
  const expensive = (selector: string): string =>
    Array.from({ length: 4 }, (_, number) => `${selector} matches "(.?){900}.{400}z${number}"`).join(' or ');
  const get = (path: string, filter: string, token: string) =>
    agent.get(`${path}?filter=${encodeURIComponent(filter)}`, token);
  let nodeReader: string;

  beforeAll(async () => {
    nodeReader = await tokenWith('node_prefix "" { policy = "read" } service "web" { policy = "read" }');
    for (const [Service, key] of [
      ['db', hidden],
      ['web', 'public'],
    ]) {
      const Check = { CheckID: Service, Name: 'check', ServiceID: Service, Notes: key };
      const registration = { Node: 'n1', Address: '192.0.2.1', Service: { Service, Meta: { key } }, Check };
      await manage(agent, 'PUT', '/v1/catalog/register', registration);
    }
  });

  test.each(['Services.Meta.key matches "^abab"', 'Checks.Notes matches "^abab"'])(
    'the filter %s does not match a hidden record on a visible node',
    async (filter) => {
      expect((await get('/v1/internal/ui/nodes', filter, managementToken)).text).toContain('"n1"');
      expect((await get('/v1/internal/ui/nodes', filter, nodeReader)).text).not.toContain('"n1"');
    },
  );

  test.each([
    ['/v1/catalog/service/db', 'ServiceMeta.key'],
    ['/v1/health/service/db', 'Service.Meta.key'],
    ['/v1/health/checks/db', 'Notes'],
  ])('%s does not evaluate a filter on hidden records', async (path, selector) => {
    const response = await get(path, expensive(selector), nodeReader);
    expect([response.status, response.json]).toEqual([200, []]);
  });

  test('/v1/agent/services does not evaluate a filter on hidden services', async () => {
    await manage(agent, 'PUT', '/v1/agent/service/register', { Name: 'local', Meta: { key: hidden } });
    const response = await get('/v1/agent/services', expensive('Meta.key'), nodeReader);
    expect([response.status, response.json]).toEqual([200, {}]);
  });

  // The tests above assume that evaluating this filter on a hidden record causes an error.
  test('the expensive filter expression fails for a token that can read the hidden records', async () => {
    expect((await get('/v1/health/checks/db', expensive('Notes'), managementToken)).text).toContain('too expensive');
  });

  test.each([
    ['/v1/catalog/nodes', 'Node', 'n1'],
    ['/v1/catalog/service/web', 'ServiceMeta.key', 'public'],
    ['/v1/catalog/node/n1', 'Meta.key', 'public'],
    ['/v1/catalog/node-services/n1', 'Meta.key', 'public'],
    ['/v1/health/service/web', 'Service.Meta.key', 'public'],
    ['/v1/health/checks/web', 'Notes', 'public'],
    ['/v1/health/node/n1', 'Notes', 'public'],
    ['/v1/health/state/any', 'Notes', 'public'],
    ['/v1/internal/ui/services', 'Service.Service', 'web'],
  ])('%s filters the visible records', async (path, selector, value) => {
    expect((await get(path, `${selector} == "${value}"`, nodeReader)).text).toContain(`"${value}"`);
    const others = await get(path, `${selector} != "${value}"`, nodeReader);
    expect(others.status).toBe(200);
    expect(others.text).not.toContain(`"${value}"`);
    expect(others.text).not.toContain(hidden);
  });
});

describe('content types', () => {
  test('a raw value is served as sandboxed plain text', async () => {
    await manage(agent, 'PUT', '/v1/kv/page.html', markup);
    expect((await agent.get('/v1/kv/page.html?raw', managementToken)).headers).toMatchObject({
      'content-type': 'text/plain',
      'x-content-type-options': 'nosniff',
      'content-security-policy': 'sandbox',
    });
  });

  test.each([
    ['GET', '/v1/agent/service/'],
    ['GET', '/v1/config/'],
    ['PUT', '/v1/agent/check/pass/'],
    ['PUT', '/v1/kv/a?flags='],
  ])('the error response of %s %s is not HTML, even if the client requests HTML', async (method, path) => {
    const headers = { 'X-Consul-Token': managementToken, Accept: 'text/html', 'Content-Type': 'text/html' };
    const url = `http://127.0.0.1:${agent.ports.http}${path}${encodeURIComponent(markup)}`;
    const response = await fetch(url, { method, headers });
    expect(await response.text()).toContain('alert(1)');
    expect(response.headers.get('content-type')).toMatch(/^(text\/plain; charset=utf-8|application\/json)$/);
  });
});

describe('keys with dot segments', () => {
  beforeAll(() => manage(agent, 'PUT', '/v1/kv/private', 'classified'));

  test.each(['app/../private', 'app/%2e%2e/private', 'app%2f..%2fprivate', 'app/%252e%252e/private'])(
    'a token for the prefix app/ cannot reach another key through %s',
    async (key) => {
      const token = await tokenWith('key_prefix "app/" { policy = "write" }');
      expect((await agent.get(`/v1/kv/${key}?raw`, token)).text).not.toContain('classified');
      await agent.put(`/v1/kv/${key}`, 'changed', token);
      expect((await agent.get('/v1/kv/private?raw', managementToken)).text).toBe('classified');
    },
  );

  test('the CLI does not resolve a key with dot segments to another endpoint', async () => {
    const { AccessorID } = await createToken(agent, {});
    const connection = [`-http-addr=127.0.0.1:${agent.ports.http}`, `-token=${managementToken}`];
    const argv = [bundle, 'kv', 'delete', ...connection, `../acl/token/${AccessorID}`];
    await expect(promisify(execFile)(process.execPath, argv)).rejects.toThrow('301');
    expect((await agent.get(`/v1/acl/token/${AccessorID}`, managementToken)).status).toBe(200);
  });
});

describe('certificate signing requests', () => {
  const web = '/ns/default/dc/dc1/svc/web';

  /** Requests a certificate for the given SPIFFE paths with a token that may write only the service `web`. */
  async function sign(...paths: string[]): Promise<string> {
    const { TrustDomain } = await manage<{ TrustDomain: string }>(agent, 'GET', '/v1/connect/ca/roots');
    const Token = await tokenWith('service "web" { policy = "write" }');
    const signingAlgorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
    const keys = await webcrypto.subtle.generateKey(signingAlgorithm, false, ['sign', 'verify']);
    const uris = paths.map((path) => `spiffe://${TrustDomain}${path}`);
    const extensions = [new SubjectAlternativeNameExtension(uris.map((value) => ({ type: 'url', value })))];
    const request = await Pkcs10CertificateRequestGenerator.create({ keys, signingAlgorithm, extensions });
    return await rpc('ConnectCA.Sign', { Token, CSR: request.toString('pem') });
  }

  test('a certificate signing request is signed if the token may write the requested service', async () => {
    expect(await sign(web)).toContain('BEGIN CERTIFICATE');
  });

  test('a certificate signing request with two URIs is rejected', async () => {
    expect(await sign(web, '/ns/default/dc/dc1/svc/db')).toContain('invalid number of URIs: 2');
  });

  test.each(['other', 'Default'])(
    'a certificate signing request for the namespace %s is rejected',
    async (namespace) => {
      expect(await sign(`/ns/${namespace}/dc/dc1/svc/web`)).toContain(`different namespace: ${namespace}`);
    },
  );

  test('a certificate signing request for an admin partition is rejected', async () => {
    expect(await sign(`/ap/other${web}`)).toContain('must be a service ID');
  });
});

test('the CA does not generate an RSA key with fewer than 2048 bits', async () => {
  const configuration = { Provider: 'consul', Config: { PrivateKeyType: 'rsa', PrivateKeyBits: 1024 } };
  const response = await agent.put('/v1/connect/ca/configuration', configuration, managementToken);
  expect(response.text).toContain('RSA key length must be 2048 or 4096 bits');
});

test('the tls commands create certificates that only the owner can write, even with a umask of 0', async () => {
  const script = 'umask 0 && "$@" tls ca create && "$@" tls cert create -server';
  await promisify(execFile)('sh', ['-c', script, 'sh', process.execPath, bundle], { cwd: agent.directory });
  const modeOf = (file: string): number => statSync(join(agent.directory, file)).mode & 0o777;
  for (const name of ['consul-agent-ca', 'dc1-server-consul-0']) {
    expect([modeOf(`${name}.pem`), modeOf(`${name}-key.pem`)]).toEqual([0o644, 0o600]);
  }
});

describe('repeated keys in ACL rules', () => {
  test.each([
    ['operator = "deny"\noperator = "write"', 'At 2:12: "operator" is already set in line 1'],
    ['key "a" { policy = "deny" policy = "write" }', '"policy" is already set'],
    ['key "a" { policy = "deny" Policy = "write" }', '"policy" is set more than once'],
    ['{"key": {"a": {"policy": "deny", "policy": "write"}}}', '"policy" is already set'],
  ])('a policy or legacy token with the rules %j is rejected', async (Rules, message) => {
    for (const path of ['/v1/acl/policy', '/v1/acl/create']) {
      const response = await agent.put(path, { Name: 'repeated', Rules }, managementToken);
      expect(response.text).toContain(message);
    }
  });
});

test('deleting a session in a transaction requires session:write', async () => {
  await manage(agent, 'PUT', '/v1/catalog/register', { Node: 'n4', Address: '192.0.2.4' });
  const { ID } = await manage<{ ID: string }>(agent, 'PUT', '/v1/session/create', { Node: 'n4', NodeChecks: [] });
  // The operation deliberately names the wrong node. The server must check the permission for the session's real node.
  const Ops = [{ Session: { Verb: 'delete', Session: { ID, Node: 'other' } } }];
  const deleteAs = async (node: string): Promise<string> =>
    await rpc('Txn.Apply', { Token: await tokenWith(`session "${node}" { policy = "write" }`), Ops });
  expect(await deleteAs('other')).toContain('Permission denied');
  expect(await manage(agent, 'GET', '/v1/session/node/n4')).toHaveLength(1);
  await deleteAs('n4');
  expect(await manage(agent, 'GET', '/v1/session/node/n4')).toEqual([]);
});

test('the debug log does not contain the token of a request', async () => {
  const token = await tokenWith('key_prefix "" { policy = "read" }');
  await agent.get('/v1/kv/token-in-header', token);
  await agent.get(`/v1/kv/token-in-query?token=${token}`);
  await waitUntil(
    () => `the log lines of both requests\n${agent.log}`,
    () => agent.log.includes('token-in-header') && agent.log.includes('token-in-query'),
  );
  expect(agent.log).not.toContain(token);
});

test('a transaction cannot register a proxy for a service that the token may not write', async () => {
  await manage(agent, 'PUT', '/v1/catalog/register', { Node: 'n3', Address: '192.0.2.3' });
  const token = await tokenWith('service_prefix "web" { policy = "write" }');
  // The transaction is sent as an RPC, because the HTTP endpoint ignores the proxy fields.
  const register = (DestinationServiceName: string): Promise<string> => {
    const Service = {
      Kind: 'connect-proxy',
      ID: 'p',
      Service: 'web-proxy',
      Port: 1n,
      Proxy: { DestinationServiceName },
    };
    return rpc('Txn.Apply', { Token: token, Ops: [{ Service: { Verb: 'set', Node: 'n3', Service } }] });
  };
  expect(await register('db')).toContain('Permission denied');
  expect(await register('web')).toContain('web-proxy');
});

test('reading the CA configuration requires operator:write', async () => {
  const status = async (rules: string): Promise<number> =>
    (await agent.get('/v1/connect/ca/configuration', await tokenWith(rules))).status;
  expect([await status('operator = "read"'), await status('operator = "write"')]).toEqual([403, 200]);
});

test('malformed transaction operations do not crash the server', async () => {
  const kinds = ['KV', 'Node', 'Service', 'Check', 'Session', 'Intention'];
  const operations = [null, {}, ...kinds.flatMap((kind) => [null, {}, { Verb: 'set' }].map((op) => ({ [kind]: op })))];
  for (const method of ['Txn.Apply', 'Txn.Read']) {
    for (const Token of ['', managementToken]) {
      for (const operation of operations) expect(await rpc(method, { Token, Ops: [operation] })).toContain(method);
    }
  }
  expect((await agent.put('/v1/kv/alive', '1', managementToken)).status).toBe(200);
});

test('a server can restart with these stored records: a route that has no destination, and a proxy for an ingress gateway', async () => {
  for (const entry of [
    { Kind: 'service-defaults', Name: 'api', Protocol: 'http' },
    { Kind: 'service-router', Name: 'api', Routes: [{ Match: { HTTP: { PathPrefix: '/' } } }] },
    { Kind: 'ingress-gateway', Name: 'edge', Listeners: [{ Port: 80, Protocol: 'http', Services: [{ Name: 'api' }] }] },
  ]) {
    await manage(agent, 'PUT', '/v1/config', entry);
  }
  const Proxy = { DestinationServiceName: 'edge', Upstreams: [{ DestinationName: 'api', LocalBindPort: 81 }] };
  const Service = { Kind: 'connect-proxy', Service: 'edge-proxy', Port: 82, Proxy };
  await manage(agent, 'PUT', '/v1/catalog/register', { Node: 'n2', Address: '192.0.2.2', Service });
  await agent.restart();
  await waitForStatus(agent, '/v1/discovery-chain/api', managementToken, 200);
  expect(await manage(agent, 'GET', '/v1/catalog/connect/edge')).toHaveLength(1);
});

test('only the exact recovery token is accepted', async () => {
  const secrets = [recoverySecret, recoverySecret.slice(0, -1), `${recoverySecret}0`, recoverySecret.toUpperCase()];
  const responses = await Promise.all(secrets.map((secret) => agent.get('/v1/agent/self', secret)));
  expect(responses.map(({ status }) => status)).toEqual([200, 403, 403, 403]);
});

test('the server closes a connection whose RPC header declares a 2 GiB string', async () => {
  const socket = connect(agent.ports.server, '127.0.0.1').resume();
  // Ignore socket errors, because a reset also counts as closing the connection.
  socket.on('error', () => undefined);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  const stringOf2GiB = Buffer.from('db7fffffff', 'hex');
  socket.write(Buffer.concat([Buffer.of(0, 0x81), encodeShape(shapes.any, 'ServiceMethod'), stringOf2GiB]));
  await closed;
  expect(await rpc('Status.Leader', {})).toContain(`:${agent.ports.server}`);
});

test('the agent logs a warning if remote script checks are enabled without ACLs', async () => {
  const unprotected = await TestAgent.start({ mode: 'dev', config: { enable_script_checks: true } });
  onTestFinished(() => unprotected.close());
  expect(unprotected.log).toContain('using enable-script-checks without ACLs');
});

test('an oversized event is rejected with status 413', async () => {
  const response = await agent.put('/v1/event/fire/deploy', Buffer.alloc(2 * 1024 * 1024), managementToken);
  expect(response.status).toBe(413);
});
