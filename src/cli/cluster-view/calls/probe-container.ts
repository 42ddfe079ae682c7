/** Runs the probe in a short-lived container of the agent's image, so that it needs nothing from the caller's image. */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { identifyContainer } from '../../../environment/index.ts';
import type { DockerodeEngine } from '../../../platform/docker/dockerode-engine.ts';
import { runContainer } from '../../../platform/docker/run-container.ts';
import type { ProbeRequest, ProbeResult } from './call-probe.ts';
import { type Caller, projectLabel } from './callers.ts';

/** The name of the agent's container and of its image in all documented installations. */
const agentName = 'portolan';

/**
 * @param caller undefined selects the default bridge, with the agent as the resolver.
 * @throws Error with the reason why the probe cannot run.
 */
export async function probeInContainer(
  engine: DockerodeEngine,
  caller: Caller | undefined,
  request: ProbeRequest,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const project = caller?.project;
  const config = {
    Image: await findAgentImage(engine, signal),
    Entrypoint: ['portolan'],
    Cmd: ['doctor', `-probe=${JSON.stringify(request)}`],
    // A second round of queries would only double the wait for a resolver that does not respond.
    Env: ['RES_OPTIONS=attempts:1'],
    Healthcheck: { Test: ['NONE'] },
    Labels: {
      SERVICE_IGNORE: 'true',
      // A probe with its own address gets the short names of the caller's project through these labels.
      ...(project !== undefined &&
        !hasNetwork(caller) && { [projectLabel]: project, 'com.docker.compose.oneoff': 'True' }),
    },
  };
  const hostConfig = {
    ...networkOf(caller, request),
    CapDrop: ['ALL'],
    ReadonlyRootfs: true,
    // This mount replaces the image's volume, which the engine would otherwise create.
    Tmpfs: { '/portolan/data': '' },
  };
  const name = `portolan-doctor-${randomUUID().slice(0, 8)}`;
  const lines = await runContainer(engine, { name, config, hostConfig }, signal);
  const output = lines.filter(({ stream }) => stream === 'stdout').map(({ text }) => text);
  if (output.at(-1) !== '}') throw new Error(`the probe has failed: ${lines[0]?.text ?? 'it printed nothing'}`);
  return JSON.parse(output.join('\n')) as ProbeResult;
}

/** A container in a restart loop counts as running, but has no network namespace between its runs. */
const hasNetwork = (caller: Caller | undefined): boolean =>
  caller?.owner.State?.Running === true && caller.owner.State.Restarting !== true;

/** A caller often exits because its call fails. The probe then gets the same network and resolver settings. */
function networkOf(caller: Caller | undefined, { agentResolver }: ProbeRequest): Readonly<Record<string, unknown>> {
  if (caller === undefined) return { NetworkMode: 'bridge', Dns: [agentResolver] };
  const { NetworkMode, UsernsMode, Dns, DnsOptions, DnsSearch, ExtraHosts } = caller.owner.HostConfig ?? {};
  if (hasNetwork(caller)) return { NetworkMode: `container:${caller.owner.Id}`, UsernsMode };
  return { NetworkMode, UsernsMode, Dns, DnsOptions, DnsSearch, ExtraHosts };
}

/** Prefers the image of the container in which this command runs, because it has the same version. */
async function findAgentImage(engine: DockerodeEngine, signal: AbortSignal): Promise<string> {
  const read = (path: string): Promise<string | undefined> => readFile(path, 'utf8').catch(() => undefined);
  const files = { cgroup: await read('/proc/self/cgroup'), mountinfo: await read('/proc/self/mountinfo') };
  const unread = { dockerenvExists: false, containerenvExists: false, hostnameFile: undefined };
  const { candidates } = identifyContainer({ ...files, ...unread }, {}, hostname());
  const containers = [...candidates.map(({ id }) => id), agentName].map((id) =>
    engine.inspectContainer(id, signal).catch(() => undefined),
  );
  // An image store may drop the image of a running container when its tag moves.
  const images = (await Promise.all(containers)).flatMap((each) =>
    [each?.Image ?? [], each?.Config?.Image ?? []].flat(),
  );
  for (const image of [...images, agentName]) {
    if ((await engine.inspectImage(image, signal).catch(() => undefined)) !== undefined) return image;
  }
  throw new Error(`the probe needs the agent's image, and Docker has no container or image named ${agentName}`);
}
