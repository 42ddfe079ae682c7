// Opens a socket in this process's network namespace and passes it to the parent process.
//
//   node open-socket.mjs tcp|udp ADDRESS PORT
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

const [protocol, address, port] = process.argv.slice(2);
const socket =
  protocol === 'tcp' ? createServer().listen(Number(port), address) : createSocket('udp4').bind(Number(port), address);
socket.once('listening', () => process.send('open', socket));
process.once('disconnect', () => process.exit());
