// Calls the service `echo` by name, and prints one JSON line for each event. It keeps a connection to each instance open
// and writes to it constantly, and it also makes short calls. The first argument is the text that it writes.
import { lookup } from 'node:dns/promises';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const callIntervalMs = 200;
const writeIntervalMs = 200;
/** A connection that has been silent for this long, in ms, stays open, but no longer counts as its instance's stream. */
const stalledMs = 1000;
/** A connection hangs if it neither gets a response nor ends for this long, in ms. Gossip finds a dead host sooner. */
const hangMs = 45_000;

const report = (event, fields) => console.log(JSON.stringify({ atMs: Date.now(), event, ...fields }));
/** The open connection to each instance, with the time of its last response. */
const streams = new Map();

function call(address) {
  const socket = connect(7, address);
  let instance;
  let silentSinceMs = Date.now();
  const silence = setTimeout(() => report('hang', { instance, silentSinceMs }), hangMs);
  const writer = setInterval(() => socket.connecting || socket.write(`${process.argv[1]}\n`), writeIntervalMs);
  let isAnswered = false;
  socket.on('data', (data) => {
    silence.refresh();
    silentSinceMs = Date.now();
    // The service first sends the name of its host.
    instance ??= String(data).split('\n')[0];
    if (!String(data).includes('received')) return;
    report(isAnswered ? 'stream' : 'response', { instance });
    isAnswered = true;
    const stream = streams.get(instance);
    if (stream !== undefined && stream.socket !== socket && Date.now() - stream.atMs < stalledMs) socket.destroy();
    else streams.set(instance, { socket, atMs: Date.now() });
  });
  socket.on('error', () => undefined);
  socket.on('close', () => {
    clearTimeout(silence);
    clearInterval(writer);
  });
}

// Lookups wait while the agent restarts, so they are made one at a time and do not count towards a hang.
for (;;) {
  const found = await lookup('echo.virtual.consul', 4).catch(() => undefined);
  if (found !== undefined) call(found.address);
  await sleep(callIntervalMs);
}
