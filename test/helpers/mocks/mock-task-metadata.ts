/** Serves the ECS task metadata endpoint (version 4) on loopback, with the container IDs that Fargate uses. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ecsLabelsOf, taskMetadataOf } from './ecs-documents.ts';

/** The fields of a container in the response, which a test may change at any time. */
export type TaskContainer = Record<string, unknown> & { readonly DockerId: string };

/** The task's IP address. It is in the range reserved for documentation. */
export const taskAddress = '192.0.2.20';

export class MockTaskMetadata {
  readonly id = randomBytes(16).toString('hex');
  readonly #identity = {
    arn: `arn:aws:ecs:eu-west-1:123456789012:task/staging/${this.id}`,
    cluster: 'arn:aws:ecs:eu-west-1:123456789012:cluster/staging',
    family: 'Shop',
    revision: '3',
  };
  readonly containers: TaskContainer[] = [];
  desiredStatus = 'RUNNING';
  networkMode = 'awsvpc';
  /** While this function is set, it handles every request instead of the normal handler. */
  fault: ((response: ServerResponse) => void) | undefined;
  requests = 0;
  /** The container of the Portolan agent. Its ID is a prefix of the IDs of all other containers. */
  readonly sidecar = this.add('portolan', { Labels: { SERVICE_PORT: '8500' } });
  readonly #server = createServer((request, response) => {
    this.requests++;
    if (this.fault !== undefined) this.fault(response);
    else response.end(JSON.stringify(request.url!.endsWith('/task') ? this.document() : this.sidecar));
  });

  static async start(): Promise<MockTaskMetadata> {
    const task = new MockTaskMetadata();
    await once(task.#server.listen(0, '127.0.0.1'), 'listening');
    return task;
  }

  /** The variables that ECS sets in the agent's container. */
  get env(): Readonly<Record<string, string>> {
    const { port } = this.#server.address() as AddressInfo;
    return { ECS_CONTAINER_METADATA_URI_V4: `http://127.0.0.1:${port}/v4/${this.sidecar.DockerId}` };
  }

  /** Adds a running container. */
  add(name: string, fields: Readonly<Record<string, unknown>> = {}): TaskContainer {
    const container = {
      DockerId: `${this.id}-1${this.containers.length || ''}`,
      Name: name,
      Image: `acme/${name}:1`,
      Type: 'NORMAL',
      KnownStatus: 'RUNNING',
      StartedAt: new Date().toISOString(),
      ...fields,
      Labels: { ...(fields['Labels'] as object | undefined), ...ecsLabelsOf(this.#identity, name) },
    };
    this.containers.push(container);
    return container;
  }

  document(): object {
    const Networks = [{ NetworkMode: this.networkMode, IPv4Addresses: [taskAddress] }];
    return {
      ...taskMetadataOf({
        ...this.#identity,
        desiredStatus: this.desiredStatus,
        knownStatus: 'RUNNING',
        containers: [],
      }),
      LaunchType: 'FARGATE',
      Containers: this.containers.map((container) => ({ DesiredStatus: this.desiredStatus, Networks, ...container })),
    };
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }
}
