/** A simulated EC2 instance of a stack, with a real Docker engine at its default socket and bridge address. */
import { appendFile, readdir, readFile } from 'node:fs/promises';
import type { Stack } from '../../../helpers/cloudformation.ts';
import { startEngine, type TestEngine } from '../../support/dockerd.ts';
import type { InstanceRecord } from './aws-mock.ts';
import { EcsAgentMock } from './ecs-agent-mock.ts';
import { InstanceSystem } from './instance-system.ts';
import { buffered, type Closable, serveHttp } from './namespace-sockets.ts';
import { registryHost } from './registry-mock.ts';
import { servicesAddress, type Vpc } from './vpc.ts';

const taskEndpointAddress = '169.254.170.2';
const introspectionPort = 51_678;

export class ContainerInstance {
  readonly id: string;
  readonly address: string;
  readonly engine: TestEngine;
  readonly ecs: EcsAgentMock;
  readonly #vpc: Vpc;
  readonly #record: InstanceRecord;
  readonly #system: InstanceSystem;
  readonly #sockets: Closable[] = [];

  static async launch(vpc: Vpc, stack: Stack): Promise<ContainerInstance> {
    const system = await InstanceSystem.start();
    await appendFile(system.path('/etc/hosts'), `${servicesAddress} ${registryHost.split(':')[0]}\n`);
    const engine = await startEngine({
      kind: 'docker-28',
      mountNamespace: system.mountNamespace,
      args: [
        '--host=unix:///var/run/docker.sock',
        '--bip=172.17.0.1/16',
        `--insecure-registry=${registryHost}`,
        '--no-proxy=*',
      ],
    });
    try {
      const instance = new ContainerInstance(vpc, await vpc.attach(engine, stack), system, engine);
      await instance.#serveEcsAgent();
      return instance;
    } catch (error) {
      await engine.close();
      system.close();
      throw error;
    }
  }

  private constructor(vpc: Vpc, record: InstanceRecord, system: InstanceSystem, engine: TestEngine) {
    this.id = record.id;
    this.address = record.address;
    this.engine = engine;
    this.ecs = new EcsAgentMock(engine, `${record.stack.name}-Cluster`, vpc.aws.parameters);
    this.#vpc = vpc;
    this.#record = record;
    this.#system = system;
  }

  async #serveEcsAgent(): Promise<void> {
    const listener = buffered(({ url = '' }) => this.ecs.handle(url));
    await this.exec('ip', 'address', 'add', taskEndpointAddress, 'dev', 'lo');
    this.#sockets.push(await serveHttp(this.engine.netns, '0.0.0.0', introspectionPort, listener));
    this.#sockets.push(await serveHttp(this.engine.netns, taskEndpointAddress, 80, listener));
  }

  /** Runs the user data of the stack's launch template, and returns its output. Rejects if the script fails. */
  runUserData(): Promise<string> {
    return this.#system.runUserData(this.engine, this.#record.stack.launchTemplate.UserData);
  }

  exec(...command: readonly string[]): Promise<string> {
    return this.#system.exec(this.engine, command);
  }

  /** Sends a request to the agent's HTTP API and returns the response body. */
  api(path: string, ...curlOptions: readonly string[]): Promise<string> {
    return this.exec('curl', '-sS', '-m', '20', ...curlOptions, `http://127.0.0.1:8500/v1/${path}`);
  }

  /** Stops Docker, clears the firewall, and starts Docker and the units that `ecs.service` requires. */
  async reboot(): Promise<void> {
    await this.engine.stopDaemon();
    for (const table of ['filter', 'nat']) await this.exec('iptables', '-w', '-t', table, '-F');
    await this.engine.startDaemon();
    const required = '/etc/systemd/system/ecs.service.requires';
    for (const unit of await readdir(this.#system.path(required))) {
      const text = await readFile(this.#system.path(`/etc/systemd/system/${unit}`), 'utf8');
      await this.exec(.../^ExecStart=(.+)$/m.exec(text)![1]!.split(' '));
    }
  }

  /** Shuts the instance down. Docker stops the containers gracefully, as it does when EC2 terminates an instance. */
  async terminate(): Promise<void> {
    if (!this.#vpc.aws.instances.delete(this.#record)) return;
    await this.engine.stopDaemon();
    for (const socket of this.#sockets) socket.close();
    await this.engine.close();
    this.#system.close();
  }
}
