/** Disturbances of the host's resolver and proxy, and the agent's own TLS settings. */
import { createServer } from 'node:https';
import { join } from 'node:path';
import { installCertificates } from '../support/certificates.ts';
import { type Disturbance, type Expectation, failsInConsul } from '../support/expectations.ts';
import { grpcServer, okServer } from '../support/servers.ts';
import { closedAddress } from '../support/target-host.ts';

/** These services need the resolver. They outnumber the four threads that Node.js has by default. */
const namedServices = ['db1', 'db2', 'db3', 'db4', 'db5', 'db6'];
const unreachableMeanwhile: Expectation = { truth: ['passing', 'critical', 'passing'] };

export const silentResolver: Disturbance = {
  name: 'the resolver stops responding',
  services: {
    address: { truth: ['passing'] },
    'http-localhost': { truth: ['passing'] },
    'tcp-localhost': { truth: ['passing'] },
    'grpc-localhost': { truth: ['passing'] },
    'hosts-file': { truth: ['passing'] },
    ...Object.fromEntries(namedServices.map((id) => [id, unreachableMeanwhile])),
  },
  async run(agents, host) {
    await agents.start();
    const port = await host.listen(okServer());
    // A lookup takes twice as long during the outage, so a check that waits for another's lookup fails.
    const timeout = { Timeout: '10s' };
    await agents.register('address', { HTTP: `http://127.0.0.1:${port}/`, ...timeout });
    await agents.register('http-localhost', { HTTP: `http://localhost:${port}/`, ...timeout });
    await agents.register('tcp-localhost', { TCP: `localhost:${port}`, ...timeout });
    await agents.register('grpc-localhost', { GRPC: `localhost:${await host.listen(grpcServer())}`, ...timeout });
    await agents.register('hosts-file', { TCP: `in-hosts-file:${port}`, ...timeout });
    for (const id of namedServices) await agents.register(id, { TCP: `${id}.app.test:${port}`, ...timeout });
    await agents.waitForResults();

    await host.resolver.freeze();
    await agents.waitForState('critical', namedServices);
    await agents.observe();
    host.resolver.signal('SIGCONT');
    await agents.waitForState('passing', namedServices);
  },
};

export const failedProxy: Disturbance = {
  name: "the proxy in the agent's environment is down",
  services: {
    localhost: { truth: ['passing'] },
    named: { truth: ['passing'], difference: failsInConsul('`HTTP_PROXY` and `HTTPS_PROXY`') },
  },
  async run(agents, host) {
    await agents.start({ HTTP_PROXY: `http://${closedAddress}` });
    const port = await host.listen(okServer());
    await agents.register('localhost', { HTTP: `http://localhost:${port}/` });
    await agents.register('named', { HTTP: `http://app.test:${port}/` });
    await agents.waitForResults();
  },
};

export const agentCertificateName: Disturbance = {
  name: "checks use the agent's TLS settings",
  services: {
    otherName: { truth: ['passing'] },
    valid: { truth: ['passing'], difference: failsInConsul('`enable_agent_tls_for_checks`') },
    ipv6: { truth: ['critical'] },
    fromUnknownRoot: { truth: ['critical'] },
  },
  async run(agents, host) {
    const certificates = await installCertificates(host);
    const ca = join(host.directory, 'root.pem');
    await agents.start({}, { enable_agent_tls_for_checks: true, ca_file: ca, server_name: 'other.test' });
    for (const name of ['otherName', 'valid', 'ipv6', 'fromUnknownRoot'] as const) {
      const port = await host.listen(createServer(certificates[name], (_request, response) => response.end()));
      await agents.register(name, { HTTP: `https://127.0.0.1:${port}/` });
    }
    await agents.waitForResults();
  },
};
