/** Disturbances of a real Docker daemon and its containers. */
import { once } from 'node:events';
import { type ClientRequest, get } from 'node:http';
import type { TestEngine } from '../../../helpers/engine/dockerd.ts';
import type { AgentPair } from '../support/agent-pair.ts';
import type { Disturbance } from '../support/expectations.ts';

/** Starts a container, and registers a service of the same name with a command in it. */
async function addContainer(agents: AgentPair, docker: TestEngine, name: string): Promise<void> {
  await docker.run('--network=none', `--name=${name}`, 'acme/plain');
  const script = 'if [ -e /failed ]; then echo down; exit 2; fi; echo ok';
  await agents.register(name, { DockerContainerID: name, Args: ['sh', '-c', script], Timeout: '15s' });
}

function waitForDelayReport(agents: AgentPair, id: string): Promise<void> {
  return agents.waitUntil('Portolan to report the delay', () => agents.portolan.latest(id).output !== 'ok\n');
}

function waitForRecovery(agents: AgentPair, id: string): Promise<void> {
  return agents.waitUntil('the command to run again', () =>
    agents.both.every((agent) => agent.latest(id).output.includes('ok\n')),
  );
}

/** Sends the request of `docker cp` without reading the archive. Docker locks the container until it ends. */
async function startCopy(docker: TestEngine, container: string): Promise<ClientRequest> {
  const socketPath = new URL(docker.host).pathname;
  const request = get({ socketPath, agent: false, path: `/containers/${container}/archive?path=/bin` });
  await once(request, 'response');
  return request;
}

export const longCopy: Disturbance = {
  name: 'a long docker cp locks one container, and another fails',
  services: {
    copied: { truth: ['passing'] },
    failing: { truth: ['passing', 'critical'] },
  },
  async run(agents) {
    const docker = await agents.startWithDocker();
    await addContainer(agents, docker, 'copied');
    await addContainer(agents, docker, 'failing');
    await agents.waitForResults();

    const copy = await startCopy(docker, 'copied');
    try {
      await docker.api.exec('failing', ['touch', '/failed']);
      await agents.waitForState('critical', ['failing']);
      await agents.deregister('failing');
      await waitForDelayReport(agents, 'copied');
      await agents.observe();
    } finally {
      copy.destroy();
    }
    await waitForRecovery(agents, 'copied');
  },
};

export const pausedDaemon: Disturbance = {
  name: 'the Docker daemon is paused',
  services: { command: { truth: ['passing'] } },
  async run(agents) {
    const docker = await agents.startWithDocker();
    await addContainer(agents, docker, 'command');
    await agents.waitForResults();

    process.kill(docker.pid, 'SIGSTOP');
    try {
      await waitForDelayReport(agents, 'command');
    } finally {
      process.kill(docker.pid, 'SIGCONT');
    }
    await waitForRecovery(agents, 'command');
  },
};

export const daemonRestart: Disturbance = {
  name: 'the Docker daemon crashes and restarts while its containers run',
  services: {
    command: {
      truth: ['passing'],
      difference: { row: 'The Docker daemon is down', consul: ['passing', 'critical', 'passing'] },
    },
  },
  async run(agents) {
    const docker = await agents.startWithDocker();
    await addContainer(agents, docker, 'command');
    await agents.waitForResults();

    await docker.killDaemon();
    try {
      await waitForDelayReport(agents, 'command');
      await agents.waitForState('critical', ['command'], [agents.consul]);
    } finally {
      await docker.startDaemon();
    }
    await waitForRecovery(agents, 'command');
  },
};
