import { createServer } from 'node:net';

/** Whether 127.0.0.2 and the following addresses can be bound. By default, macOS has only 127.0.0.1. */
export const hasLoopbackRange = await new Promise<boolean>((resolve) => {
  const server = createServer().once('error', () => resolve(false));
  server.listen(0, '127.0.0.2', () => server.close(() => resolve(true)));
});
