// Allocates loopback ports for programs that tests start. Another process could take a port between the check and the
// program's start. To prevent that, the range lies above the kernel's ephemeral ports and the fixed ports in test
// files, and concurrent test suites claim each port with a lock file.
import { createSocket } from 'node:dgram';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const first = 61_000;
const last = 65_499;
const count = last - first + 1;
let next = (process.pid * 331) % count;

const isTcpFree = (port) =>
  new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });

const isUdpFree = (port) =>
  new Promise((resolve) => {
    const socket = createSocket('udp4');
    socket.once('error', () => resolve(false));
    socket.bind(port, '127.0.0.1', () => socket.close(() => resolve(true)));
  });

const claims = join(tmpdir(), 'portolan-test-ports');
const claimed = [];
process.once('exit', () => claimed.forEach((path) => rmSync(path, { force: true })));

function isAlive(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return error.code === 'EPERM';
  }
}

/** Tries to claim the port for the lifetime of this process. */
function claim(port) {
  const path = join(claims, String(port));
  // The directory is writable for everyone, because the next test run may belong to another user.
  mkdirSync(claims, { recursive: true, mode: 0o777 });
  try {
    if (!isAlive(Number(readFileSync(path, 'utf8')))) rmSync(path, { force: true });
  } catch {
    // No lock file could be read, so the port is treated as unclaimed.
  }
  try {
    writeFileSync(path, String(process.pid), { flag: 'wx' });
  } catch (error) {
    // If the folder belongs to another user, continue without a claim. The port is still checked by binding it.
    return error.code !== 'EEXIST';
  }
  claimed.push(path);
  return true;
}

/**
 * Returns a new port that is free for both TCP and UDP.
 * @throws Error if all ports are taken.
 */
export async function freePort() {
  for (let tried = 0; tried < count; tried++) {
    const port = first + next;
    next = (next + 1) % count;
    if (claim(port) && (await isTcpFree(port)) && (await isUdpFree(port))) return port;
  }
  throw new Error(`no port from ${first} to ${last} is free`);
}

/** Returns the given number of free ports. */
export async function freePorts(wanted) {
  const ports = [];
  while (ports.length < wanted) ports.push(await freePort());
  return ports;
}
