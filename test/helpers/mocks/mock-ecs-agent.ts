/** A mock of the ECS agent's introspection endpoint on loopback. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { introspectionOf, type TaskState, unknownTask } from './ecs-documents.ts';

export class MockEcsAgent {
  readonly tasks: TaskState[] = [];
  /** The paths of all requests, including those that failed. */
  readonly requests: string[] = [];
  /** While this is set, every connection is closed without a response. */
  isDown = false;
  readonly #server = createServer((request, response) => {
    this.requests.push(request.url!);
    if (this.isDown) return void response.destroy();
    const id = new URL(request.url!, this.url).searchParams.get('dockerid');
    const task = this.tasks.find(({ containers }) => containers.some(({ Id }) => Id === id));
    response.statusCode = id !== null && task === undefined ? 404 : 200;
    if (id === null) response.end(JSON.stringify({ Tasks: this.tasks.map(introspectionOf) }));
    else response.end(JSON.stringify(task === undefined ? unknownTask : introspectionOf(task)));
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
