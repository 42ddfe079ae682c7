/** Looks up a service at the address in its argument, and prints a line for each answer. It runs in the host's network namespace. */
import { createSocket } from 'node:dgram';
import packet from 'dns-packet';

/** The time between two lookups, in ms. It is the resolution of the measurement. */
const intervalMs = 50;

const query = packet.encode({ type: 'query', id: 1, questions: [{ type: 'A', name: 'consul.service.consul' }] });
const socket = createSocket('udp4');
socket.on('message', (reply) => {
  if (packet.decode(reply).answers?.[0]?.type === 'A') console.log('answer');
});
// A failed send is a lookup without an answer.
setInterval(() => socket.send(query, 53, process.argv[2], () => {}), intervalMs);
