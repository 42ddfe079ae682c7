/** Runs a short-lived container and returns its output. Only the CLI uses this; the agent creates no containers. */
import type { LogLine } from '../../interfaces/index.ts';
import type { EngineTransport } from './exec.ts';
import { readLogs } from './logs.ts';

/** The maximum number of output lines that are kept. */
const linesMax = 4096;

interface ContainerSpec {
  readonly name: string;
  /** The body of `POST /containers/create`, without `HostConfig`. */
  readonly config: Readonly<Record<string, unknown>>;
  readonly hostConfig: Readonly<Record<string, unknown>>;
}

/**
 * The container is removed in any case. If this process is killed, the engine removes it when its program ends.
 * @throws EngineError, or the reason of `signal`.
 */
export async function runContainer(
  engine: EngineTransport,
  { name, config, hostConfig }: ContainerSpec,
  signal: AbortSignal,
): Promise<readonly LogLine[]> {
  const path = `/containers/${name}`;
  const HostConfig = { ...hostConfig, AutoRemove: true, LogConfig: { Type: 'none' } };
  // Without these two keys, docker-modem would send all values both in the query and in the body.
  const query = { _query: { name } };
  const body = { _body: { ...config, AttachStdout: true, AttachStderr: true, HostConfig } };
  // This request is not aborted, because the engine would complete it after the removal below.
  await engine.request({ method: 'POST', path: '/containers/create?', query, body, success: [200, 201] });
  try {
    const streams = { stream: 1, stdout: 1, stderr: 1 };
    const attach = { method: 'POST', path: `${path}/attach?`, query: streams, success: [200] } as const;
    const output = await engine.stream(attach, signal);
    const start = engine.request({ method: 'POST', path: `${path}/start`, success: [204] }, signal);
    const [{ lines }] = await Promise.all([readLogs(output, linesMax), start]).finally(() => output.destroy());
    signal.throwIfAborted();
    return lines;
  } finally {
    // The request fails if the engine's own removal is first.
    await engine
      .request({ method: 'DELETE', path: `${path}?`, query: { force: 1, v: 1 }, success: [200, 204] })
      .catch(() => undefined);
  }
}
