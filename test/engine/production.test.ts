// Follows the cluster tutorial on three hosts with the installed command, and applies the events of production to
// the cluster while a container on each host calls a service by name.
// @schedule alone, because a host that gets no CPU time would make calls fail.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Deployment, type Call } from './production/deployment.ts';
import * as events from './production/events.ts';
import { Switch } from './production/machine.ts';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { BuildEngine, buildSkipReason, repository } from '../helpers/engine/images/base-images.ts';
import { programPath } from '../helpers/programs/conda-programs.ts';
import { outsideAccess } from '../helpers/outside-access/index.ts';

const timeout = 900_000;
const inRelease = { tags: 'release' };
const skipReason = engineSkipReason({ kind: 'docker-28' }) ?? (await buildSkipReason());

interface Instance {
  readonly Service: { readonly ID: string; readonly CreateIndex: number };
  readonly Checks: readonly { readonly CheckID: string; readonly Status: string; readonly ModifyIndex: number }[];
}

describe.skipIf(skipReason !== undefined)('three hosts in production', { timeout }, () => {
  let build: BuildEngine;
  let lan: Switch;
  let deployment: Deployment;
  let firstCall: string;
  let debugArchive: Promise<string>;

  const failedConnections = (calls: readonly Call[]): readonly Call[] => calls.filter((call) => call.connectionError);
  const failedCalls = (calls: readonly Call[]): readonly Call[] =>
    calls.filter((call) => call.lookupError ?? call.connectionError);
  const type = (commands: string): Promise<string> => deployment.workstation.type(commands);
  const fromManual = (page: string, heading: string, block = 0): Promise<string> =>
    deployment.workstation.paste(deployment.workstation.printedCommandsOf(page, heading, block));
  const onEachHost = (...args: string[]): Promise<string[]> =>
    Promise.all(deployment.hosts.map((host) => host.docker(...args)));
  /** Lists the application's containers on each host, with the time of their last start. */
  const containers = async (name = 'shop-'): Promise<string[]> => {
    const list = `docker ps -aq -f name=${name} | xargs -r docker inspect -f '{{.Name}} {{.Id}} {{.State.StartedAt}} {{.State.Status}}' | sort`;
    return Promise.all(deployment.hosts.map((host) => host.sh(list)));
  };
  const shop = 'compose/shop/compose.yaml';
  const installed = '"$(npm root -g)/portolan"';
  /** A CI job without Node.js uses this script on the same cluster. */
  const script = `${installed}/deploy/cluster.sh`;
  /** Copies the application to ~/copy, and edits one of its files. */
  const edited = (expression: string, file = 'compose.yaml'): string =>
    `rm -rf ~/copy; cp -r compose/shop ~/copy; sed -i '${expression}' ~/copy/${file}`;

  beforeAll(async () => {
    build = await BuildEngine.start({ kind: 'docker-28', agentImage: 'cached' });
    lan = await Switch.create();
    deployment = new Deployment(lan, repository, build.engine.host);
    firstCall = await deployment.followTutorial();
    await deployment.startLoad();
    // The capture only waits, so it runs beside the first tests.
    const debug = ['debug', '-duration=10s', '-interval=10s', '-capture=agent', '-output=-'];
    debugArchive = deployment.portolan(deployment.hosts[0], 'admin', ...debug).catch(String);
  }, timeout);

  afterAll(async () => {
    await deployment?.close();
    await build?.engine.close();
  }, timeout);

  test('the tutorial ends with a call by name, and each agent runs without root', async () => {
    expect(firstCall).toBe('<title>Welcome to nginx!</title>');
    for (const host of deployment.hosts) {
      const status = await host.sh('cat /proc/$(pgrep -o -P $(docker inspect -f {{.State.Pid}} portolan))/status');
      expect(status).toMatch(/^Uid:\t8500\t8500\t8500\t8500$/m);
      // Bit 10 is NET_BIND_SERVICE, bit 12 is NET_ADMIN, and bit 13 is NET_RAW.
      expect(status).toMatch(/^CapPrm:\t0+3400$/m);
      expect(status).toMatch(/^NoNewPrivs:\t1$/m);
      expect(await host.sh('curl -sSf --noproxy "*" http://127.0.0.1:8500/ui/')).toContain('<title>');
    }
  });

  test('an unrelated container and a host without a secret have no access to an agent', async () => {
    const [host] = deployment.hosts;
    expect(await outsideAccess(host, lan, host.address, { image: 'busybox' })).toEqual([]);
  });

  test("the database admits the worker on another host but not another project's container, and only the proxy publishes a port", async () => {
    const probe = `docker network create blog_default >/dev/null
      for network in shop_default blog_default; do
        docker run --rm --network $network --dns 172.17.0.1 -l com.docker.compose.project=blog busybox \\
          sh -c 'nslookup -type=a $0 >/dev/null && { nc -w 2 $0 5432 -e true && echo open || echo closed; }' shop-db.virtual.consul
      done 2>/dev/null`;
    const results = [deployment.hosts[0].sh(probe), deployment.hosts[2].sh(probe), deployment.workstation.follow(4, 1)];
    expect(await Promise.all(results)).toEqual(['open\nclosed', 'open\nclosed', 't']);
    expect(await deployment.hosts[1].sh('curl -sSf --noproxy "*" http://10.0.0.11:8080/')).toContain('shop-web 1.28');
    expect((await onEachHost('ps', '--format={{.Ports}}')).join().match(/\d+->\d+/g)).toSatisfy((ports: string[]) =>
      ports.every((each) => each === '8080->80'),
    );
    expect(await type('portolan app logs -p shop --tail=20 db')).toContain('ready to accept connections');
  });

  test(
    'further deployments skip a dead host, remove a former service, and change nothing else',
    inRelease,
    async () => {
      const { spare, hosts, workstation } = deployment;
      const before = await containers();
      await type(`cp ~/cluster/hosts ~/hosts; echo '${spare.address} host' >>~/cluster/hosts`);
      const skip = workstation.printedCommandsOf('optional/deploy.md', 'Deploy while a host is dead').trim();
      expect(await type(`${skip} 2>&1`)).toMatch(/worker connects to db:5432\n[^]*Everything is up to date\./);
      await type('mv ~/hosts ~/cluster/hosts');

      const labels = ['project=shop', 'service=former', 'oneoff=False', 'config-hash=0'];
      await hosts[1].docker(
        'create',
        '--name=shop-former-1',
        ...labels.map((each) => `-lcom.docker.compose.${each}`),
        'busybox',
        'true',
      );
      await fromManual('optional/deploy.md', 'Rename or remove a service');
      expect(await containers()).toEqual(before);
    },
  );

  test("the manual's CLI commands run from the workstation", async () => {
    expect(await deployment.workstation.follow(4, 2)).toContain('shop-db-1');
    expect(await fromManual('optional/hosts.md', 'Run a command')).toMatch(/host-c[^]*No problems found/);
  });

  test.each([
    ['add 10.0.0.12 server', [1, 1, 0]],
    ['cli cluster tokens secrets', [1, 0, 0]],
    ['ps -p shop', [1, 1, 1]],
  ])('"%s" logs in once to each host that it needs', inRelease, async (command, expected) => {
    // A rule without a target only counts packets.
    const rule = 'INPUT -p tcp --dport 22 --syn';
    for (const host of deployment.hosts) await host.sh(`iptables -I ${rule}`);
    await type(`${script} ${command}`);
    const counters = deployment.hosts.map((host) =>
      host.sh(`iptables -nvxL INPUT | grep 'dpt:22 '; iptables -D ${rule}`),
    );
    expect((await Promise.all(counters)).map((line) => Number.parseInt(line, 10))).toEqual(expected);
  });

  test('setting up again restarts nothing, and one of three servers cannot be retired', inRelease, async () => {
    const before = await onEachHost('ps', '--quiet');
    await deployment.workstation.follow(2);
    await expect(type('portolan host retire 10.0.0.11')).rejects.toThrow('Add its replacement first');
    expect(await onEachHost('ps', '--quiet')).toEqual(before);
  });

  test('the read-only container writes a debug archive to standard output', async () => {
    // This is the first byte of a gzip stream.
    expect((await debugArchive)[0]).toBe('\u001f');
  });

  test('a new version and a broken one fail no call, and leave the other services running', async () => {
    const others = (): Promise<string[]> => containers("'shop-[^w]|shop-worker'");
    const before = await others();
    const calls = await deployment.callsDuring(async () => {
      await deployment.rollOut();
      const working = await containers();
      await expect(type(`WEB_VERSION=broken PORTOLAN_TIMEOUT=1 portolan app rollout ${shop} web`)).rejects.toThrow(
        'the rollout stopped at 10.0.0.12',
      );
      expect(await containers()).toEqual(working);
    });
    expect(failedCalls(calls)).toEqual([]);
    const versions = calls.toSorted((a, b) => a.atMs - b.atMs).map(({ instance }) => instance!.split(' ')[1]);
    expect([...new Set(versions), versions.at(-1)]).toEqual(['1.28', '1.29', '1.29']);
    expect(await others()).toEqual(before);
    expect(before.join()).toMatch(/shop-migrate-1 .* exited[^]*shop-proxy-1 .* running[^]*shop-worker-1[^]*shop-db-1/);
  });

  test(
    'a failed migration stops the deployment before the web servers, and is reported until it is removed',
    inRelease,
    async () => {
      const before = await containers('shop-web');
      const deploy = `${edited('s/CREATE TABLE/NONSENSE/')}; portolan deploy ~/copy/compose.yaml`;
      await expect(type(deploy)).rejects.toThrow(/syntax error[^]*the deployment stopped at 10.0.0.11/);
      expect(await containers('shop-web')).toEqual(before);

      const [host] = deployment.hosts;
      const isReported = async (): Promise<boolean> =>
        /shop-migrate-1 .* crashed/.test(await type('portolan host cli doctor -cluster || true'));
      await deployment.until('the finding of the failed migration', isReported);
      await host.docker('rm', 'shop-migrate-1');
      await deployment.until('the end of that finding', async () => !(await isReported()));
    },
  );

  test('a missing external network stops the deployment before its first change', inRelease, async () => {
    const before = await containers();
    const network = 'networks: { default: { name: edge, external: true } }';
    const deploy = `echo '${network}' >~/external.yaml; portolan deploy -f ${shop} -f ~/external.yaml`;
    await expect(type(deploy)).rejects.toThrow(/10\.0\.0\.1\d: network edge declared as external.* Create it there/);
    expect(await containers()).toEqual(before);
  });

  test('a broken file of the proxy ends with the previous proxy and file on its fixed port', async () => {
    const rollout = `${edited('s/listen 80/nonsense/', 'proxy.conf')}; ${script} rollout ~/copy/compose.yaml proxy`;
    await expect(type(rollout)).rejects.toThrow(/unknown directive "nonsense"[^]*keeps its previous containers/);
    await deployment.portolan(deployment.hosts[0], 'viewer', 'wait', 'shop-proxy');
    expect(await deployment.hosts[1].sh('curl -sSf --noproxy "*" http://10.0.0.11:8080/')).toContain('shop-web 1.29');
  });

  test(
    'doctor warns of the second database that "compose run" starts, and a deployment refuses to choose one',
    inRelease,
    async () => {
      const [host, other] = deployment.hosts;
      await type(`echo 'services: { db: { labels: { SERVICE_CLUSTER_PORTS: 5432/private } } }' >~/label.yaml
      docker -H ssh://${host.address} compose -f ${shop} -f ~/label.yaml run --rm migrate`);
      await deployment.untilDoctorSays(host, /shop-db on host-a and host-c have\s+separate\s/, 0);
      expect(await deployment.portolan(other, 'viewer', 'doctor', '-cluster')).toContain('SERVICE_SEPARATE_VOLUMES');
      await expect(type(`portolan deploy ${shop}`)).rejects.toThrow(
        /db has two copies[^]*The one on 10\.0\.0\.11 was probably started/,
      );
      await host.docker('rm', '--force', 'shop-db-1');
    },
  );

  test('a rotated token is revoked, and its successor works', inRelease, async () => {
    const previous = deployment.token('deploy');
    await fromManual('optional/hosts.md', 'Rotate a token');
    const readSelf = (token: string): Promise<string> =>
      type(`CONSUL_HTTP_TOKEN=${token} portolan host cli acl token read -self`);
    expect(await readSelf(deployment.token('deploy'))).toContain('deploy.token');
    await expect(readSelf(previous)).rejects.toThrow('ACL not found');
  });

  test(
    'a fourth host joins, stays out after a leave, and takes over a service and is retired without a failed call',
    inRelease,
    async () => {
      const { spare, hosts, workstation } = deployment;
      const members = (): Promise<string> => deployment.portolan(hosts[0], 'viewer', 'members');
      await deployment.boot([spare]);
      const callsWhileJoining = await deployment.callsDuring(async () => {
        await fromManual('optional/hosts.md', 'Add a host');

        const settings = join(workstation.clusterDirectory, `${spare.address}.env`);
        await writeFile(settings, "PORTOLAN_LOCAL_CONFIG='no_such_key = 1'");
        await expect(type(`portolan host upgrade ${spare.address}`)).rejects.toThrow(
          /no_such_key[^]*the previous one runs again/,
        );
        await writeFile(settings, '');

        // The container ends with its agent, which can kill the command.
        await deployment.portolan(spare, 'admin', 'leave').catch((error) => expect(error.code).toBe(137));
        const isWaiting = async (): Promise<boolean> =>
          (await spare.sh('docker logs portolan 2>&1')).includes('This agent has left its cluster');
        await deployment.until('the restarted container to stay out', isWaiting);
        expect(await members()).toMatch(/^host-d +\S+ +left /m);
        await fromManual('optional/hosts.md', 'Add a host');
      });
      // Lookups are not checked here, because copying the image can stall all simulated hosts on a busy machine.
      expect(failedConnections(callsWhileJoining)).toEqual([]);

      const calls = await deployment.callsDuring(async () => {
        const startMs = Date.now();
        await type(`${edited(`s/10.0.0.12, /${spare.address}, /`)}
        WEB_VERSION=1.29 portolan deploy ~/copy/compose.yaml`);
        expect((await containers('shop-web'))[1]).toBe('');
        const isCalled = async (): Promise<boolean> =>
          (await deployment.callsSince(startMs)).some(({ instance }) => instance?.endsWith(spare.name));
        await deployment.until('a call to the new host', isCalled);
        await type(`WEB_VERSION=1.29 portolan app rollout ${shop} web 10.0.0.12`);
        await fromManual('optional/hosts.md', 'Retire a host');
      });
      expect(failedCalls(calls)).toEqual([]);
      expect(await members()).toMatch(/^host-d +\S+ +left /m);
      const remains =
        'nft list ruleset; iptables-save; ip rule; ip link; docker ps -a; docker images; docker volume ls; find .';
      expect(await spare.sh(remains)).not.toMatch(/portolan|connlabel|0x0?1000000|32765:|secret/);
      await spare.docker('rm', '--force', 'shop-web-1');
      await spare.cutPower();
    },
  );

  test('replacing the agents fails no connection and changes no registration', inRelease, async () => {
    // A service that was registered again, or a check that failed for a moment, has a new index.
    const registrations = async (): Promise<unknown> =>
      (await deployment.read<Instance[]>(deployment.hosts[0], 'health/service/shop-web')).map(({ Service, Checks }) => [
        Service.ID,
        Service.CreateIndex,
        Checks.map(({ CheckID, Status, ModifyIndex }) => `${CheckID} ${Status} ${ModifyIndex}`),
      ]);
    const before = await registrations();
    const agents = (): Promise<string[]> => onEachHost('inspect', '--format={{.Id}}', 'portolan');
    const previousAgents = await agents();
    // This upgrade also applies the setting with which the next test scrapes the agents.
    const [addListener, upgrade] = deployment.workstation
      .printedCommandsOf('operations/monitoring.md', 'Prometheus')
      .split('\n');
    expect(upgrade).toBe(deployment.workstation.printedCommandsOf('optional/hosts.md', '7. ').trim());
    await type(addListener!);
    const calls = await deployment.callsDuring(() => events.replaceAgents(deployment, deployment.hosts));
    expect(failedConnections(calls)).toEqual([]);
    expect(new Set([...previousAgents, ...(await agents())]).size).toBe(6);
    expect(await registrations()).toEqual(before);
  });

  test('Prometheus scrapes every agent as the manual describes, and the CLI still works', inRelease, async () => {
    const { clusterDirectory: cwd, onLan } = deployment.workstation;
    const page = await readFile(join(repository, 'docs/operations/monitoring.md'), 'utf8');
    await writeFile(
      join(cwd, 'prometheus.yml'),
      `global: { scrape_interval: 2s }\n${/```yaml\n([^]*?)```/.exec(page)![1]}`,
    );
    await type(`cp ${installed}/deploy/alerts.yaml ~/cluster/secrets/viewer.token ~/cluster`);
    const [command, ...args] = [...onLan, programPath('Prometheus'), '--web.listen-address=127.0.0.1:9090'];
    const prometheus = spawn(command, args, { cwd, stdio: 'ignore' });
    const exited = once(prometheus, 'exit');
    try {
      const query = `curl -s --noproxy '*' '127.0.0.1:9090/api/v1/query?query=sum(consul_cluster_has_leader)'`;
      await deployment.until('three agents in Prometheus', async () =>
        (await type(`${query} || true`)).includes('"3"]'),
      );
    } finally {
      prometheus.kill();
      await exited;
    }
    expect(await type('portolan host cli doctor')).toMatch(/^No problems found/);
  });

  test('the cluster recovers from a power cut of its leader', inRelease, async () => {
    const order = await deployment.leaderFirst();
    const calls = await deployment.callsDuring(() => events.cutPower(deployment, order));
    expect(calls.filter(({ from, lookupError }) => lookupError && from !== order[0].name)).toEqual([]);
  });

  test('after a shutdown of all hosts, any two elect a leader and serve calls', inRelease, async () => {
    await expect(events.shutDownAndStartTwo(deployment, deployment.hosts)).resolves.toBeUndefined();
  });

  test('a backup restores into a new cluster', inRelease, async () => {
    await expect(events.restoreIntoNewCluster(deployment, deployment.hosts)).resolves.toBeUndefined();
  });

  test('removing the application leaves its volumes, and no container, network or copied file', async () => {
    const copies = (): Promise<string> =>
      deployment.hosts[0].sh('ls "$(docker info -f {{.DockerRootDir}})/portolan-files"');
    expect(await copies()).toBe('shop');
    await onEachHost('rm', '--force', 'caller');
    await fromManual('optional/deploy.md', 'Remove the application');
    expect([await containers(), await copies()]).toEqual([['', '', ''], '']);
    expect((await onEachHost('network', 'ls')).join()).not.toContain('shop');
    expect(await deployment.hosts[2].docker('volume', 'ls')).toContain('shop_data');
  });
});
