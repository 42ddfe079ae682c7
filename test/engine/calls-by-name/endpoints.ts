/**
 * Runs servers and callers in the network namespace of its process, for commands from `Endpoints` in table-lab.ts. A
 * server says its address and port. A caller never retries.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/** Three attempts and the repetitions of the last one take a few seconds, even on a busy machine (ms). */
const callMsMax = 20_000;

export interface Calls {
  readonly address: string;
  readonly port: number;
  readonly count: number;
  readonly intervalMs: number;
}

const servers = new Map<string, Server>();
/** What each server has received. */
const received: string[] = [];
const accepted = new Set<Socket>();
let open: Socket | undefined;

/** Resolves with what the server says, or with the code of the error. */
function reply(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    socket.setTimeout(callMsMax, () => resolve('timeout'));
    socket.once('data', (data) => resolve(String(data)));
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code!));
  });
}

export const commands = {
  async listen(targets: readonly string[]): Promise<void> {
    for (const target of targets) {
      const [host, port] = target.split(':');
      const server = createServer((socket) => {
        socket.on('error', () => undefined).write(target);
        accepted.add(socket.on('close', () => accepted.delete(socket)));
        socket.on('data', (data) => void received.push(String(data)));
      });
      await new Promise<void>((resolve) => server.listen({ host, port: Number(port), backlog: 4096 }, resolve));
      servers.set(target, server);
    }
  },

  close(targets: readonly string[]): void {
    for (const target of targets) servers.get(target)!.close();
  },

  /** Sends data on the connections that the servers have accepted. */
  broadcast(): void {
    for (const socket of accepted) socket.write('event');
  },

  received: (): readonly string[] => received,

  /** Returns the number of calls by their result. */
  async call({ address, port, count, intervalMs }: Calls): Promise<Record<string, number>> {
    const results: Record<string, number> = {};
    const calls = [];
    for (let started = 0; started < count; started++) {
      const socket = connect(port, address);
      calls.push(
        reply(socket).then((result) => {
          results[result] = (results[result] ?? 0) + 1;
          socket.destroy();
        }),
      );
      if (intervalMs > 0) await sleep(intervalMs);
    }
    await Promise.all(calls);
    return results;
  },

  open: (address: string): Promise<string> => reply((open = connect(80, address))),

  /** Sends data on the open connection, and returns the error that ends it. */
  send(): Promise<string> {
    open!.write('query');
    return reply(open!);
  },
};

process.on('disconnect', () => process.exit());
process.on('message', ({ id, name, argument }: { id: number; name: keyof typeof commands; argument: never }) => {
  void Promise.resolve(commands[name](argument)).then((result) => process.send!({ id, result }));
});
