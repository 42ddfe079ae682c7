/**
 * A mock of the ECS agent's introspection endpoint on loopback. The response format follows the real agent's source
 * code.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface MockTask {
  readonly containerIds: readonly string[];
  /** The address of an awsvpc task. */
  readonly address?: string;
  /** The names of the containers that have a port mapping, by ID. */
  readonly mapped?: Readonly<Record<string, string>>;
  isStopping?: boolean;
}

export class MockEcsAgent {
  readonly tasks: MockTask[] = [];
  /** The paths of all requests, including those that failed. */
  readonly requests: string[] = [];
  /** While this is set, every connection is closed without a response. */
  isDown = false;
  readonly #server = createServer((request, response) => {
    this.requests.push(request.url!);
    if (this.isDown) return void response.destroy();
    const id = new URL(request.url!, this.url).searchParams.get('dockerid');
    const task = this.tasks.find(({ containerIds }) => containerIds.includes(id ?? ''));
    response.statusCode = id !== null && task === undefined ? 404 : 200;
    response.end(JSON.stringify(id === null ? { Tasks: this.tasks.map(taskDocument) } : task && taskDocument(task)));
  });

  static async start(): Promise<MockEcsAgent> {
    const agent = new MockEcsAgent();
    await once(agent.#server.listen(0, '127.0.0.1'), 'listening');
    return agent;
  }

  /** The value for `PORTOLAN_ECS_AGENT_URL`. */
  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }
}

function taskDocument({ containerIds, address, mapped = {}, isStopping }: MockTask): object {
  const Networks = address === undefined ? undefined : [{ NetworkMode: 'awsvpc', IPv4Addresses: [address] }];
  return {
    DesiredStatus: isStopping === true ? 'STOPPED' : 'RUNNING',
    KnownStatus: 'RUNNING',
    Containers: containerIds.map((DockerId) => ({
      DockerId,
      Networks,
      ...(DockerId in mapped && {
        Name: mapped[DockerId],
        Ports: [{ ContainerPort: 80, Protocol: 'tcp', HostPort: 80 }],
      }),
    })),
  };
}
