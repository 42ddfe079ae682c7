// A network client that runs inside a network namespace. It reads one JSON request per line from stdin, sends it over
// TCP or UDP, and writes the response to stdout. Requests run concurrently and may complete in any order.
import { createSocket } from 'node:dgram';
import { connect, isIPv6 } from 'node:net';
import { createInterface } from 'node:readline';

const exchange = {
  tcp: ({ address, port, data }, done) => {
    const chunks = [];
    const socket = connect({ host: address, port }, () => socket.write(data));
    socket.on('data', (chunk) => chunks.push(chunk));
    socket.on('error', done);
    socket.on('end', () => done(undefined, Buffer.concat(chunks)));
    return () => socket.destroy();
  },
  udp: ({ address, port, data }, done) => {
    const socket = createSocket(isIPv6(address) ? 'udp6' : 'udp4');
    socket.on('message', (message) => done(undefined, message));
    socket.on('error', done);
    // The socket is connected so that, as in most programs, a reply from a different address is ignored.
    socket.connect(port, address, (error) => (error ? done(error) : socket.send(data)));
    return () => socket.close();
  },
};

createInterface({ input: process.stdin }).on('line', (line) => {
  const request = JSON.parse(line);
  let finished = false;
  let end;
  const finish = (error, data) => {
    if (finished) return;
    finished = true;
    clearTimeout(timer);
    end?.();
    const result = error ? { error: error.message } : { data: data.toString('base64') };
    process.stdout.write(`${JSON.stringify({ id: request.id, ...result })}\n`);
  };
  const timer = setTimeout(() => finish(new Error(`no answer within ${request.limitMs} ms`)), request.limitMs);
  try {
    end = exchange[request.protocol]({ ...request, data: Buffer.from(request.data, 'base64') }, finish);
  } catch (error) {
    // Starting a request can throw synchronously, for example for port 0.
    finish(error);
  }
});
