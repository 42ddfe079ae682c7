/** Runs the tutorial's deployment in a tunnel, and applies random events while the public side is captured. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { engineSkipReason } from '../../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../../helpers/engine/images/base-images.ts';
import { countFrom, runSeed, sizeOf } from '../../helpers/settings.ts';
import { Deployment } from '../production/deployment.ts';
import type { Event } from '../production/events.ts';
import { type Machine, Switch } from '../production/machine.ts';
import { applyRandomEvents } from '../production/random-events.ts';
import { Capture } from './capture.ts';
import { allStream, startStreams, streamedData, streamingMs } from './streams.ts';
import { publicGateway, Tunnel } from './tunnel.ts';

const timeout = 900_000;
const durationMs = countFrom('PORTOLAN_EVENTS_MINUTES', sizeOf({ quick: 3, soak: 60 })) * 60_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());
/** The other callers and their services use HTTP. */
const applicationData = [...streamedData, 'HTTP/1.'];

/** Returns an event for each combination of a missing tunnel, a flushed firewall and a stopped agent. */
function networkEvents(tunnel: Tunnel): Record<string, Event> {
  const removeTunnel = (host: Machine): Promise<unknown> => tunnel.stop(host);
  const flushFirewall = (host: Machine): Promise<unknown> => host.sh('nft flush ruleset');
  const eventOf =
    (faults: readonly (typeof removeTunnel)[], stopsAgent: boolean): Event =>
    async (deployment, [host]) => {
      if (stopsAgent) await host.docker('stop', 'portolan');
      for (const fault of faults) {
        await fault(host);
        await sleep(streamingMs);
      }
      if (faults.includes(removeTunnel)) await tunnel.start(host);
      if (stopsAgent) await host.docker('start', 'portolan');
      if (faults.includes(flushFirewall)) {
        // Only a restart restores Docker's own rules.
        await host.stopDocker();
        await host.startDocker();
      }
      await deployment.untilHealthy();
      await deployment.untilServed();
    };
  const combinations = [[removeTunnel], [flushFirewall], [removeTunnel, flushFirewall], [flushFirewall, removeTunnel]];
  return Object.fromEntries(
    combinations.flatMap((faults) => {
      const name = faults.map((fault) => fault.name).join(' and ');
      return [
        [name, eventOf(faults, false)],
        [`${name} without the agent`, eventOf(faults, true)],
      ];
    }),
  );
}

describe.skipIf(skipReason !== undefined)('a deployment on WireGuard', () => {
  const tunnel = new Tunnel('10.0.0');
  let build: BuildEngine;
  let capture: Capture;
  let deployment: Deployment;

  beforeAll(async () => {
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    const lan = await Switch.create(publicGateway, tunnel);
    // The workstation is not in the tunnel. The hosts accept SSH for their addresses in it on the public interface.
    await lan.sh('ip route add 10.0.0.0/24 dev lan');
    capture = new Capture();
    await capture.start(lan);
    deployment = new Deployment(lan, repository, build.engine.host);
    await deployment.followTutorial();
    await deployment.startLoad();
    await Promise.all(deployment.hosts.map(startStreams));
  }, timeout);

  afterAll(async () => {
    await deployment?.close();
    await capture?.remove();
    await build?.engine.close();
  }, timeout);

  test(
    `only the called service answers during random events, and no data leaves the tunnel (seed ${runSeed})`,
    { timeout: durationMs + timeout },
    async () => {
      const { hosts } = deployment;
      const check = async (title: string): Promise<void> => {
        const sinceMs = Date.now();
        await deployment.until(`streams between all hosts after ${title}`, () => allStream(hosts, sinceMs));
        expect(await capture.count(applicationData, hosts[0], tunnel.lanAddressOf(hosts[1])), title).toEqual({});
      };
      await check('the deployment');
      const moreEvents = networkEvents(tunnel);
      const totals = await applyRandomEvents(deployment, { seed: runSeed, durationMs, moreEvents, check });
      console.log(`${totals.responses} responses were checked during ${totals.events} events`);
      expect(totals.responses).toBeGreaterThan(0);
    },
  );
});
