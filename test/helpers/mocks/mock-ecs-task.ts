/** Runs the containers of one ECS task on a mock engine, as the ECS agent creates them. */
import { randomBytes, randomUUID } from 'node:crypto';
import type { ContainerInspect } from '../../../src/base/interfaces/index.ts';
import {
  dockerNameOf,
  ecsLabelsOf,
  metadataDirectoryOf,
  pauseName,
  type TaskIdentity,
  type TaskState,
} from './ecs-documents.ts';
import { inspectDocument, type MockContainer, type MockEngine } from './mock-engine.ts';

/** A task with an address uses the network mode `awsvpc`. */
export type TaskOptions = Partial<TaskIdentity> & Pick<TaskState, 'address'>;

export class MockTask implements TaskState {
  readonly arn: string;
  readonly cluster: string;
  readonly family: string;
  readonly revision: string;
  readonly address: string | undefined;
  readonly containers: ContainerInspect[] = [];
  readonly knownStatus = 'RUNNING';
  desiredStatus = 'RUNNING';
  readonly #engine: Pick<MockEngine, 'run'>;
  readonly #pauseId: string | undefined;

  constructor(
    engine: Pick<MockEngine, 'run'>,
    family: string,
    { arn, cluster = 'staging', revision = '1', address }: TaskOptions,
  ) {
    this.arn = arn ?? `arn:aws:ecs:eu-west-1:123456789012:task/${cluster}/${randomBytes(16).toString('hex')}`;
    this.cluster = cluster;
    this.family = family;
    this.revision = revision;
    this.address = address;
    this.#engine = engine;
    if (address !== undefined)
      this.#pauseId = this.run(pauseName, { network: 'none', image: 'amazon/amazon-ecs-pause:0.1.0' });
  }

  /** Starts a container and returns its ID. @param name Its name in the task definition. */
  run(name: string, options: Partial<MockContainer> = {}): string {
    const container = {
      ...options,
      name: dockerNameOf(this, name),
      labels: { ...options.labels, ...ecsLabelsOf(this, name) },
    };
    const mount = {
      Type: 'bind',
      Source: metadataDirectoryOf(this, name),
      Destination: `/opt/ecs/metadata/${randomUUID()}`,
      Mode: '',
      RW: true,
      Propagation: 'rprivate',
    };
    const inspect = { Mounts: name === pauseName ? [] : [mount], ...this.#networkOf(container), ...options.inspect };
    const id = this.#engine.run({ ...container, inspect });
    this.containers.push(inspectDocument(id, { ...container, inspect }));
    return id;
  }

  #networkOf({ network = 'bridge', ports = {} }: MockContainer): Partial<ContainerInspect> {
    if (this.#pauseId !== undefined) {
      return {
        HostConfig: { NetworkMode: `container:${this.#pauseId}`, PortBindings: {} },
        NetworkSettings: { Ports: {}, Networks: {} },
      };
    }
    const mapped = Object.entries(ports).filter(([, hostPort]) => hostPort !== null);
    const bindingsOn = (...addresses: string[]) =>
      Object.fromEntries(
        mapped.map(([port, hostPort]) => [
          `${port}/tcp`,
          addresses.map((HostIp) => ({ HostIp, HostPort: String(hostPort) })),
        ]),
      );
    const onBridge = { Ports: bindingsOn('0.0.0.0', '::'), Networks: { bridge: { IPAddress: '172.17.0.2' } } };
    return {
      HostConfig: { NetworkMode: network, PortBindings: bindingsOn('') },
      ...(network === 'bridge' && { NetworkSettings: onBridge }),
    };
  }
}
