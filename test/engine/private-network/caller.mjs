// Calls the service `echo` by name, and prints one JSON line for each event. It keeps some connections open and writes
// to them constantly, and it also makes short calls. The first argument is the text that must stay in the tunnel.
import { connect } from 'node:net';

const openConnections = 12;
const writeIntervalMs = 500;
/** A connection hangs if it neither gets a response nor ends for this long, in ms. Gossip finds a dead host sooner. */
const hangMs = 45_000;

const report = (event, fields) => console.log(JSON.stringify({ atMs: Date.now(), event, ...fields }));

function call(isKept) {
  const socket = connect(7, 'echo.virtual.consul');
  let instance;
  const silence = setTimeout(() => report('hang', { instance }), hangMs);
  const writer = setInterval(() => socket.connecting || socket.write(`${process.argv[1]}\n`), writeIntervalMs);
  socket.on('data', (data) => {
    silence.refresh();
    if (instance === undefined) {
      // The service first sends the name of its host.
      instance = String(data).split('\n')[0];
      if (isKept) report('open', { instance });
    }
    if (isKept || !String(data).includes(process.argv[1])) return;
    report('response', { instance });
    socket.destroy();
  });
  socket.on('error', () => undefined);
  socket.on('close', () => {
    clearTimeout(silence);
    clearInterval(writer);
    if (isKept) setTimeout(() => call(true), 1000);
  });
}

for (let count = 0; count < openConnections; count++) call(true);
setInterval(() => call(false), 400);
