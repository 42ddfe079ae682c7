import { onTestFinished } from 'vitest';
import { MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { incidentTest } from './support/incident.ts';

const options = { serverConfig: { bootstrap_expect: 1 } };

incidentTest(
  'the Docker daemon stops: services stay in DNS, and missed changes are applied later',
  options,
  async (incident) => {
    const engine = await MockEngine.start();
    onTestFinished(() => engine.close());
    const server = incident.cluster.add({
      name: 's1',
      kind: 'portolan',
      server: true,
      env: { DOCKER_HOST: engine.host },
    });
    engine.run({ name: 'web', image: 'acme/web:1', ports: { 80: 8080 } });
    // The address is set explicitly, because the agent cannot detect the address of published ports when the tests run
    // in a container.
    server.start({ registrator: { enabled: true, ip: server.address } });
    await incident.start();
    await incident.expectAddresses(server, 'web', [server.address]);

    await engine.stop();
    incident.faultBegins();
    engine.run({ name: 'api', image: 'acme/api:1', ports: { 80: 8081 } });
    await incident.expectProblem(server, 'docker_unreachable');
    await incident.expectAlert(server, 'PortolanDockerUnreachable');
    await incident.expectAddresses(server, 'web', [server.address]);

    await engine.listen();
    await incident.expectRecovery();
    await incident.expectAddresses(server, 'api', [server.address]);
  },
);
