// Upgrades the tutorial's secure cluster from the last release with the installed command, and rolls it back. Meanwhile,
// one client writes to PostgreSQL on another host, and a second one sends overlapping requests to the example's proxy.
// @schedule alone, because a host that gets no CPU time would make calls fail.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { RowWriter } from '../../helpers/databases/row-writer.ts';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../../helpers/engine/images/base-images.ts';
import { ownVersion, previousVersion } from '../../helpers/releases.ts';
import { type Call, loggedCalls, startCaller } from '../calls-by-name/checked-calls.ts';
import { currentRelease, earlierRelease, type Release } from '../calls-by-name/releases.ts';
import { Deployment } from '../production/deployment.ts';
import { dockerEnv, Switch } from '../production/machine.ts';
import { asReleased } from '../production/workstation.ts';

const timeout = 900_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());
const shop = `${repository}/compose/shop/compose.yaml`;
/** The caller starts a request at this interval in ms, without waiting for the earlier ones. */
const requestIntervalMs = 25;

describe.skipIf(skipReason !== undefined)(`the tutorial's cluster of ${previousVersion}`, { timeout }, () => {
  let build: BuildEngine;
  let deployment: Deployment;
  let current: Release, last: Release;
  let deployed: string[];

  const type = (commands: string): Promise<string> => deployment.workstation.type(commands);
  const lastScript = (command: string): Promise<string> =>
    type(`PORTOLAN_IMAGE=${last.image} ${asReleased} ${last.directory}/deploy/cluster.sh ${command} 2>&1`);
  const onEachHost = (script: string): Promise<string[]> =>
    Promise.all(deployment.hosts.map((host) => host.sh(script)));
  /** Lists the containers of the application that keep running, with the time of their last start. */
  const containers = (): Promise<string[]> =>
    onEachHost(
      "docker ps -q -f name=shop- | xargs -r docker inspect -f '{{.Name}} {{.Id}} {{.State.StartedAt}}' | sort",
    );
  const requestsSince = (sinceMs: number): Promise<readonly Call[]> =>
    loggedCalls<Call>([deployment.hosts[1]], 'caller', sinceMs);

  async function startWriter(table: string): Promise<RowWriter> {
    const [host] = deployment.hosts;
    const socket = `unix:///proc/${await host.sh('cat ../pid')}/root/run/docker.sock`;
    const prefix = ['docker', '--host', socket, 'exec', '--interactive', 'shop-worker-1'];
    const writer = await RowWriter.start({ kind: 'postgres', prefix, env: dockerEnv, table });
    onTestFinished(() => writer.stop());
    return writer;
  }

  /** Waits until both web servers have answered requests that started after this call. */
  async function untilBothAnswer(): Promise<void> {
    const sinceMs = Date.now();
    await deployment.until('responses of both web servers', async () => {
      const responses = (await requestsSince(sinceMs)).map(({ response }) => response);
      return ['host-b', 'host-c'].every((name) => responses.includes(`shop-web 1.28 on ${name}`));
    });
  }

  async function expectNoHarm({ image }: Release, version: string): Promise<void> {
    const writer = await startWriter(`rows_${version.replaceAll('.', '_')}`);
    const leader = /leader_addr = (\S+):/.exec(await type('portolan host cli info'))![1];
    const startMs = Date.now();
    const upgradeOutput = await type(`PORTOLAN_IMAGE=${image} portolan host upgrade 2>&1`);
    const order = [...upgradeOutput.matchAll(/==> (\S+): starting the agent/g)].map(([, address]) => address);
    console.log(`the leader was ${leader}, and the order was ${order.join(', ')}`);
    expect.soft(order.at(-1), 'the last upgraded server').toBe(leader);
    await deployment.untilHealthy();
    await Promise.all([untilBothAnswer(), writer.waitForRows()]);

    const requests = await requestsSince(startMs);
    const { acknowledgedRows, ...harm } = await writer.finish();
    console.log(`the change to ${version}: ${requests.length} requests and ${acknowledgedRows} rows`);
    expect.soft(requests.filter(({ response }) => !response?.startsWith('shop-web 1.28 on '))).toEqual([]);
    expect.soft(harm).toEqual({ droppedConnections: [], missingRows: [] });
    // The example's worker resolves the name and connects again for each of its own rows.
    expect.soft(await deployment.hosts[0].sh('docker logs shop-worker-1 2>&1')).toBe('');
    expect.soft(await containers()).toEqual(deployed);
    for (const output of await onEachHost('docker exec portolan portolan version')) {
      expect(output).toContain(`Portolan v${version}`);
    }
  }

  beforeAll(async () => {
    [current, last] = [await currentRelease(), await earlierRelease(previousVersion)];
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    deployment = new Deployment(await Switch.create(), repository, build.engine.host);
    await Promise.all([deployment.prepare(), build.engine.docker('load', '-q', '-i', last.archive)]);
    await lastScript(`setup ${deployment.hosts.map(({ address }) => address).join(' ')}`);
    await lastScript(`deploy ${shop}`);
    deployed = await containers();
    const targets = [`${deployment.hosts[0].address}:8080`];
    await startCaller(deployment.hosts[1], {
      name: 'caller',
      image: 'portolan',
      intervalMs: requestIntervalMs,
      targets,
    });
    await untilBothAnswer();
  }, timeout);

  afterAll(async () => {
    await deployment?.close();
    await build?.engine.close();
  }, timeout);

  test('is upgraded without a failed request or a lost row, and the next deployment replaces nothing', async () => {
    await expectNoHarm(current, ownVersion);
    expect(await type(`portolan deploy ${shop} 2>&1`)).toContain('Everything is up to date.');
    expect(await containers()).toEqual(deployed);
  });

  test('is rolled back without a failed request or a lost row', async () => {
    await expectNoHarm(last, previousVersion);
  });
});
