// Calls containers by name on a host with Podman, which has no userland proxy and creates its bridges on demand.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { isPodman5 } from '../../helpers/engine/podman.ts';
import { Router, runIn } from '../support/router.ts';

const timeout = 300_000;

describe.skipIf(engineSkipReason({ kind: 'podman-5' }) !== undefined)('calls by name with Podman', { timeout }, () => {
  const router = new Router();
  const directory = mkdtempSync(join(tmpdir(), 'portolan-podman-names-'));
  let engine: TestEngine;

  const onHost = (...command: readonly string[]): Promise<string> => runIn(engine.netns, ...command);
  const curl = ['curl', '-sS', '-m', '10', '--noproxy', '*'];
  const api = async (path: string) => JSON.parse(await onHost(...curl, `127.0.0.1:8500/v1/${path}`));
  const serve = (name: string, ...options: readonly string[]): Promise<string> =>
    engine.run(`--name=${name}`, '-l', `SERVICE_NAME=${name}`, ...options, 'acme/plain', 'serve', name, '80');
  /** Creates a network without isolation, which is the default only in Podman 5. */
  const createOpenNetwork = (...args: readonly string[]): Promise<string> =>
    engine.podman('network', 'create', '--opt', 'isolate=false', ...args);

  beforeAll(async () => {
    engine = await startEngine({ kind: 'podman-5', own: true });
    await router.connect([engine]);
    const flags = ['-server', '-bootstrap', `-bind=${engine.hostAddress}`, `-data-dir=${directory}`, '-node=podman'];
    router.spawn(
      engine.netns,
      process.execPath,
      bundle,
      'agent',
      ...flags,
      '-registrator',
      `-docker-host=${engine.host}`,
      '-virtual-addresses',
      '-container-dns',
    );
    await createOpenNetwork('--disable-dns', 'app');
    await serve('published', '-p', '80');
    await serve('fixed', '-p', '8080:80', '--network=app');
    await serve('unpublished', '-l', 'SERVICE_CLUSTER_PORTS=80', '--network=app');
  }, timeout);

  afterAll(async () => {
    await router.close();
    await engine?.close();
    rmSync(directory, { recursive: true, force: true });
  }, timeout);

  test.each(['published', 'fixed', 'unpublished'])('every container and the host reach the %s port', async (name) => {
    const lookUp = () => onHost('dig', '+short', '-p', '8600', '@127.0.0.1', `${name}.virtual.consul`);
    await expect.poll(lookUp, { timeout: 120_000 }).toMatch(/^198\./);
    const url = `http://${await lookUp()}/`;
    await expect.poll(() => onHost(...curl, url)).toBe(`${name}:80`);
    for (const caller of ['published', 'fixed', 'unpublished']) {
      const fetch = () => engine.docker('exec', caller, 'busybox', 'timeout', '10', 'wget', '-qO-', url);
      await expect.poll(fetch, { message: caller }).toBe(`${name}:80`);
    }
  });

  test('another machine reaches a published port, but not a cluster port', async () => {
    const urlOf = async (name: string): Promise<string> => {
      const [{ ServiceAddress, ServicePort }] = await api(`catalog/service/${name}`);
      return `http://${ServiceAddress}:${ServicePort}/`;
    };
    expect(await runIn(router.netns, ...curl, await urlOf('published'))).toBe('published:80');
    expect(await onHost(...curl, await urlOf('unpublished'))).toBe('unpublished:80');
    await expect(runIn(router.netns, ...curl, await urlOf('unpublished'))).rejects.toMatchObject({ code: 7 });
    expect((await api('agent/problems')).problems).toEqual([]);
  });

  test('a call between isolated networks times out, and the remedies of the manual work', async () => {
    for (const network of ['left', 'right']) {
      // Later versions isolate a Docker client's networks strictly, so that open networks cannot reach them either.
      if (isPodman5()) await engine.docker('network', 'create', network);
      else await engine.podman('network', 'create', '--opt', 'isolate=true', network);
    }
    await createOpenNetwork('open');
    await serve('isolated', '-l', 'SERVICE_CLUSTER_PORTS=80', '--network=left');
    for (const network of ['right', 'open']) await serve(`on-${network}`, `--network=${network}`);
    const lookUp = () => onHost('dig', '+short', '-p', '8600', '@127.0.0.1', 'isolated.virtual.consul');
    await expect.poll(lookUp, { timeout: 120_000 }).toMatch(/^198\./);
    const url = `http://${await lookUp()}/`;
    const fetch = (caller: string) => engine.docker('exec', caller, 'busybox', 'timeout', '3', 'wget', '-qO-', url);
    await expect.poll(() => fetch('on-open')).toBe('isolated:80');
    await expect(fetch('on-right')).rejects.toMatchObject({ code: 143 });
    // `doctor` recognizes Podman by this variable.
    expect(await engine.docker('inspect', '--format={{.Config.Env}}', 'on-right')).toContain('container=podman');
    await engine.podman('network', 'connect', 'left', 'on-right');
    await expect.poll(() => fetch('on-right')).toBe('isolated:80');
  });

  test('a private port admits only the containers of its networks and the host', async () => {
    const [{ subnets }] = JSON.parse(await engine.podman('network', 'inspect', 'podman'));
    for (const network of ['front', 'back']) await createOpenNetwork(network);
    await createOpenNetwork('--internal', '--disable-dns', 'inner');
    await serve('db', '-l', 'SERVICE_CLUSTER_PORTS=80/private', '--network=back', '--network=inner');
    const networksOf = { job: 'back', api: 'front,back', report: 'front,inner', outsider: 'front' };
    for (const [name, networks] of Object.entries(networksOf)) {
      const options = [`--name=${name}`, `--dns=${subnets[0].gateway}`, `--network=${networks}`];
      await engine.podman('run', '--detach', ...options, 'acme/plain', 'serve', name, '80');
    }

    const lookUp = () => onHost('dig', '+short', '-p', '8600', '@127.0.0.1', 'db.virtual.consul');
    await expect.poll(lookUp, { timeout: 120_000 }).toMatch(/^198\./);
    const url = `http://${await lookUp()}/`;
    await expect.poll(() => onHost(...curl, url)).toBe('db:80');
    const fetch = (caller: string, name: string): Promise<string> =>
      engine.docker('exec', caller, 'busybox', 'timeout', '5', 'wget', '-qO-', `http://${name}.virtual.consul/`);
    for (const caller of ['job', 'api', 'report']) {
      await expect.poll(() => fetch(caller, 'db'), { message: caller }).toBe('db:80');
    }
    expect(await fetch('outsider', 'unpublished')).toBe('unpublished:80');
    // This is the exit code after the signal of `timeout`.
    await expect(fetch('outsider', 'db')).rejects.toMatchObject({ code: 143 });
  });
});
