// Allocates loopback ports for programs that tests start. Another process could take a port between the check and the
// program's start. To prevent that, the range lies above the kernel's ephemeral ports and the fixed ports in test
// files, and each test process claims whole blocks of it by listening on their first port. The kernel grants that port
// to only one process, and releases it when the process ends in any way.
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

const first = 61_000;
const last = 65_499;
/** The number of ports in a block, including the one that holds the claim. It suffices for a few agents. */
const blockSize = 20;
const blockCount = (last - first + 1) / blockSize;

/** Processes start at different blocks, so that a port is rarely reused just after its program has ended. */
let nextBlock = (process.pid * 31) % blockCount;
/** The ports of this process's blocks that have not been handed out. */
const unused = [];

/** Returns a server that listens on the port, or undefined if the port is in use. */
const tryListen = (port) =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });

async function isTcpFree(port) {
  const server = await tryListen(port);
  if (server !== undefined) await new Promise((resolve) => server.close(resolve));
  return server !== undefined;
}

const isUdpFree = (port) =>
  new Promise((resolve) => {
    const socket = createSocket('udp4');
    socket.once('error', () => socket.close(() => resolve(false)));
    socket.bind(port, '127.0.0.1', () => socket.close(() => resolve(true)));
  });

/** Claims another block for the lifetime of this process, and returns its usable ports. */
async function claimBlock() {
  for (let tried = 0; tried < blockCount; tried++) {
    const start = first + nextBlock * blockSize;
    nextBlock = (nextBlock + 1) % blockCount;
    const claim = await tryListen(start);
    if (claim === undefined) continue;
    claim.unref();
    return Array.from({ length: blockSize - 1 }, (_, index) => start + 1 + index);
  }
  throw new Error(`no port from ${first} to ${last} is free`);
}

/**
 * Returns a new port that is free for both TCP and UDP.
 * @throws Error if all ports are taken.
 */
export async function freePort() {
  for (;;) {
    if (unused.length === 0) unused.push(...(await claimBlock()));
    const port = unused.shift();
    if ((await isTcpFree(port)) && (await isUdpFree(port))) return port;
  }
}

/** Returns the given number of free ports. */
export async function freePorts(wanted) {
  const ports = [];
  while (ports.length < wanted) ports.push(await freePort());
  return ports;
}
