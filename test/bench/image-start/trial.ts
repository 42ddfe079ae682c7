/** Starts one agent beside an application that registers once. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import type { StartTimes } from './start-process.ts';

const network = 'image-start';
const subnetPrefix = '10.87.0';
/** This base image has curl. */
const applicationImage = 'node:26-bookworm-slim';
/** The agents take turns with these host numbers, so that no start meets the ARP entry of a recent container. */
const agentHosts = { first: 2, count: 126 };

export interface Trial extends StartTimes {
  readonly isRegistered: boolean;
}

let trials = 0;

export async function createNetwork(engine: TestEngine): Promise<void> {
  const ranges = [`--subnet=${subnetPrefix}.0/24`, `--ip-range=${subnetPrefix}.128/25`, `--gateway=${subnetPrefix}.1`];
  await engine.docker('network', 'create', ...ranges, network);
  // Without a container, the bridge has no carrier, and would lose the first packets of a start.
  await engine.run(`--network=${network}`, applicationImage, 'sleep', 'infinity');
}

/** @param command the agent's command. The agent gets a new volume at /consul/data. */
export async function runTrial(engine: TestEngine, image: string, command: readonly string[]): Promise<Trial> {
  const { api } = engine;
  const address = `${subnetPrefix}.${agentHosts.first + (trials++ % agentHosts.count)}`;
  const agent = await api.createNamed('agent', {
    Image: image,
    Cmd: command,
    Volumes: { '/consul/data': {} },
    HostConfig: { NetworkMode: network },
    NetworkingConfig: { EndpointsConfig: { [network]: { IPAMConfig: { IPv4Address: address } } } },
  });
  const url = `http://${address}:8500/v1/agent/service/register`;
  const application = await api.createNamed('application', {
    Image: applicationImage,
    Cmd: ['curl', '-fsS', '-m', '60', '-XPUT', '-d', '{"Name": "web"}', '-w', 'status %{http_code}', url],
    HostConfig: { NetworkMode: network },
  });
  try {
    const script = join(import.meta.dirname, 'start-process.ts');
    const args = [`--net=${engine.netns}`, process.execPath, script, engine.host, agent, address, application];
    const { stdout } = await promisify(execFile)('nsenter', args);
    await api.wait(application);
    return {
      ...(JSON.parse(stdout) as StartTimes),
      isRegistered: (await api.logs(application)).includes('status 200'),
    };
  } finally {
    await Promise.all([api.remove(agent), api.remove(application)]);
  }
}
