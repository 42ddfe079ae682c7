// Opens listening sockets in this process's network namespace, and passes them to the parent process.
import { createServer } from 'node:net';

process.on('message', (options) => {
  const server = createServer().listen(options, () => process.send('listening', server, () => server.close()));
});
