/**
 * Simulates the ECS agent for an awsvpc task: it attaches the network interface and serves the introspection endpoint.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import type { Lan } from '../support/lan.ts';

/** The host port of the ECS agent's introspection endpoint. */
const introspectionPort = 51_678;
const program = `
  const [port, task] = process.argv.slice(1);
  const { DockerId } = JSON.parse(task).Containers[0];
  require('http')
    .createServer((request, response) => response.end(request.url === '/v1/tasks?dockerid=' + DockerId ? task : '{}'))
    .listen(+port);`;

/**
 * @param task.pause The container that owns the task's network namespace. It has no engine network.
 * @param task.container The full ID of the application container.
 * @returns The process that serves the introspection endpoint.
 */
export async function startEcsTask(
  engine: TestEngine,
  lan: Lan,
  task: { readonly pause: string; readonly container: string; readonly address: string },
): Promise<ChildProcess> {
  await lan.attach(await engine.docker('inspect', '-f', '{{.State.Pid}}', task.pause), task.address);
  const networks = [{ NetworkMode: 'awsvpc', IPv4Addresses: [task.address] }];
  const response = JSON.stringify({ Containers: [{ DockerId: task.container, Name: 'web', Networks: networks }] });
  const args = [`--net=${engine.netns}`, process.execPath, '-e', program, String(introspectionPort), response];
  return spawn('nsenter', args, { stdio: 'inherit' });
}
