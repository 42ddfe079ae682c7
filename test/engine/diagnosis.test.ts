// Breaks services on one host of compose/host, and asks another host for the cause with the viewer token.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Deployment } from './production/deployment.ts';
import { type Machine, Switch } from './production/machine.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';

const timeout = 900_000;
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

/** A web server that runs `onSignal` when it receives SIGUSR1. */
const server = (onSignal = ':'): string[] => [
  'sh',
  '-c',
  `trap exit TERM; trap '${onSignal}' USR1; echo ok >/tmp/index.html; httpd -p 80 -h /tmp; while :; do sleep 1000 & wait; done`,
];
const checked = ['-l', 'SERVICE_CHECK_HTTP=/', '-l', 'SERVICE_CHECK_INTERVAL=1s'];

describe.skipIf(skipReason !== undefined)('a failure on another host', { timeout }, () => {
  let build: BuildEngine;
  let deployment: Deployment;
  /** The host on which the commands run. It is not the first leader, whose agent a test stops. */
  let observer: Machine;
  let other: Machine;
  let firstLeader: Machine;

  const cli = (...args: string[]): Promise<{ readonly code: number; readonly output: string }> =>
    deployment.portolan(observer, 'viewer', ...args).then(
      (output) => ({ code: 0, output }),
      ({ code, stdout, stderr }) => ({ code, output: stdout + stderr }),
    );

  async function untilSays(args: readonly string[], exitCode: number, text: RegExp): Promise<string> {
    let last = { code: -1, output: '' };
    const says = async (): Promise<boolean> => {
      last = await cli(...args);
      return last.code === exitCode && text.test(last.output);
    };
    await deployment.until(() => `portolan ${args.join(' ')} to say ${text}, not:\n${last.output}`, says);
    return last.output;
  }

  const untilNothingIsReported = (): Promise<string> =>
    untilSays(['doctor', '-cluster'], 0, /^No problems found on 3 hosts\./);

  /** Starts the container `NAME-1` of the service `NAME` on the other host. */
  const run = (name: string, options = ['-p', '80', ...checked], command = server()): Promise<string> =>
    other.docker('run', '-d', `--name=${name}-1`, '-l', `SERVICE_NAME=${name}`, ...options, 'app:1', ...command);
  const untilHealthy = (name: string): Promise<string> => deployment.portolan(observer, 'viewer', 'wait', name);

  beforeAll(async () => {
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    deployment = new Deployment(await Switch.create(), repository, build.engine.host);
    await deployment.setUp();
    [firstLeader, other, observer] = await deployment.leaderFirst();
    for (const image of ['app:1', 'app:2']) await other.docker('tag', 'busybox', image);
    await untilNothingIsReported();
  }, timeout);

  afterAll(async () => {
    await deployment?.close();
    await build?.engine.close();
  }, timeout);

  test('doctor names the cause for each broken container, and reports nothing after the repairs', async () => {
    const published = ['-p', '80', ...checked];
    await Promise.all([
      run('orders', published, server('exit 3')),
      run('reports', [...published, '--memory=16m', '--memory-swap=16m'], server('exec tail /dev/zero')),
      run('mailer', [...published, '--restart=always'], ['sh', '-c', 'exit 7']),
      run('search', ['--expose=80']),
      other.docker('run', '-d', '--name=billing-1', '-p', '80', '-l', 'SERVICE_NAEM=billing', 'app:1', ...server()),
      run('payments', published, server('rm /tmp/index.html')),
      run('stock'),
    ]);
    await Promise.all(['orders', 'reports', 'payments', 'stock'].map(untilHealthy));
    // The signal comes from the host, because a `docker exec` fails if the container exits before it returns.
    await other.sh(`kill -USR1 $(docker inspect -f '{{.State.Pid}}' orders-1 reports-1 payments-1)`);
    await deployment.portolan(other, 'deploy', 'drain', '-wait=0s', '-min-healthy=0', 'stock-1');

    const on = `on ${other.name}`;
    const causes = {
      orders: `orders-1 of orders ${on} crashed .* with exit code 3\\.\n.*docker logs --tail 50 orders-1`,
      reports: `reports-1 of reports ${on} ran out of memory`,
      mailer: `mailer-1 of mailer ${on} is in a restart loop\\. .* exit code 7`,
      search: `search-1 of search ${on} is not registered\\. Port 80/tcp: not published`,
      billing: `billing-1 ${on} is misconfigured\\. Label SERVICE_NAEM .* did you mean SERVICE_NAME\\?`,
      payments: `payments-1 of payments ${on} fails the check .*: 404 Not Found`,
      stock: `stock-1 of stock ${on} was drained .*\n.*portolan drain -undo stock-1`,
    };
    for (const [name, cause] of Object.entries(causes)) {
      await untilSays(['doctor', name], 1, new RegExp(`^Calls to ${name} fail:\n {2}! The \\w+ ${cause}`));
    }
    await untilSays(
      ['doctor', '-cluster'],
      1,
      new RegExp(
        Object.values(causes)
          .map((it) => `(?=[^]*${it})`)
          .join(''),
      ),
    );
    await untilSays(['doctor', 'http://stokc.virtual.consul/'], 1, /No service is named stokc\. Did you mean stock\?/);
    await untilSays(['ps', '-cluster'], 1, /orders-1 of orders .* crashed[^]*search-1 .* not registered/);
    await untilSays(['ps', 'payments'], 2, /image app:1\npayments is critical since[^]*label SERVICE_NAME/);
    await untilSays(['ps', 'search'], 2, /search-1 is not registered/);
    await untilSays(['ps', 'orders'], 2, /crashed/);

    await other.docker('start', 'orders-1');
    await other.docker('rm', '-f', 'reports-1', 'mailer-1', 'search-1', 'billing-1');
    await other.docker('exec', 'payments-1', 'touch', '/tmp/index.html');
    await deployment.portolan(other, 'deploy', 'drain', '-undo', 'stock-1');
    await run('search');
    await untilNothingIsReported();
    await untilSays(['doctor', 'search'], 0, /^No problems found\. Calls to search reach 1 of 1 instance\./);
    await untilSays(['doctor', 'mailer'], 1, /mailer-1 of mailer .* was stopped .* and was removed/);
  });

  test('no step of a rollout is reported', async () => {
    const slowStart = ['sh', '-c', `trap 'exec "$@"' USR1; sleep 1000 & wait`, '-', ...server()];
    const options = ['-d', '--name=stock-2', '-p', '80', '-l', 'SERVICE_NAME=stock', ...checked];
    const steps = [
      async () => {
        await other.docker('run', ...options, 'app:2', ...slowStart);
        await untilSays(['doctor', 'stock'], 0, /stock-2 +app:2 .* critical: .*(refused|reset|EOF)/i);
      },
      async () => {
        await other.docker('exec', 'stock-2', 'kill', '-USR1', '1');
        await deployment.portolan(other, 'viewer', 'wait', '-container=stock-2');
        await deployment.portolan(other, 'deploy', 'drain', '-wait=0s', 'stock-1');
      },
      () => other.docker('stop', 'stock-1'),
      () => other.docker('rm', '-f', 'stock-1'),
    ];
    for (const step of steps) {
      await step();
      expect((await cli('doctor', '-cluster')).output).toMatch(/^No problems found/);
    }
  });

  test('doctor names a firewall that blocks a healthy instance', async () => {
    const rule = `ip saddr ${observer.address} tcp dport 32768-65535 tcp flags syn drop`;
    await other.sh(`nft 'table ip firewall { chain in { type filter hook prerouting priority raw; ${rule}; }; }'`);
    await untilSays(
      ['doctor', 'stock'],
      1,
      /^Calls to stock fail:\n.* passes its check, but .* times out\. A firewall/,
    );
    await other.sh('nft delete table ip firewall');
    await untilSays(['doctor', 'stock'], 0, /^No problems found/);
  });

  test('doctor tells a stopped agent from a dead host, and a new leader gets all reports', async () => {
    await firstLeader.docker('stop', 'portolan');
    const stopped = await untilSays(
      ['doctor', '-cluster'],
      1,
      new RegExp(`The agent on ${firstLeader.name} is stopped`),
    );
    expect(stopped).not.toContain('is down, or cut off');
    await untilSays(['doctor', 'stock'], 0, /stock-2 +app:2/);
    await firstLeader.docker('start', 'portolan');
    await untilNothingIsReported();

    await other.setLink('down');
    await untilSays(
      ['doctor', 'stock'],
      1,
      new RegExp(`^Calls to stock fail:\n {2}! The host ${other.name} .* is down`),
    );
    await other.setLink('up');
    await untilNothingIsReported();
  });
});
