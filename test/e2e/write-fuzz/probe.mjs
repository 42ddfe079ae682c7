/**
 * Runs inside the fuzzed agent (`node --import`). It reports event loop stalls in CPU time of the main thread, and it
 * ends the agent before the agent can reach anything but the mocks of the fuzzer.
 */
import dgram from 'node:dgram';
import { subscribe } from 'node:diagnostics_channel';
import { openSync, readSync, writeSync } from 'node:fs';
import net from 'node:net';

/** The sampling interval, in ms. The start of a request is sampled too, so that concurrent requests do not add up. */
const sampleIntervalMs = 20;
/** Shorter stalls are not reported, in ms. */
const reportedStallMs = 50;
/** `host:port` pairs and socket paths. */
const allowed = new Set(JSON.parse(process.env.FUZZ_ALLOWED_TARGETS ?? '[]'));
/** The lock of the data directory is a Unix socket in it. */
const dataDir = process.env.FUZZ_DATA_DIR;

function mainThreadCpuClock() {
  if (process.platform === 'linux') {
    const file = openSync('/proc/thread-self/schedstat', 'r');
    const buffer = Buffer.alloc(64);
    return () => Number.parseInt(buffer.toString('latin1', 0, readSync(file, buffer, 0, buffer.length, 0)), 10) / 1e6;
  }
  // Before Node.js 22.19, other systems only offer the time of all threads, which is an upper bound.
  return () => {
    const { user, system } = process.threadCpuUsage?.() ?? process.cpuUsage();
    return (user + system) / 1000;
  };
}

const cpuMs = mainThreadCpuClock();
let previousMs = cpuMs();
function sample() {
  const stallMs = cpuMs() - previousMs;
  previousMs += stallMs;
  if (stallMs >= reportedStallMs) writeSync(2, `\nPROBE stall ${Math.round(stallMs)}\n`);
}
setInterval(sample, sampleIntervalMs).unref();
subscribe('http.server.request.start', sample);

/** Wraps a method so that it only runs if `targetOf` returns an allowed target, or undefined for no new target. */
function guard(prototype, method, targetOf) {
  const original = prototype[method];
  prototype[method] = function (...args) {
    const target = targetOf(args);
    if (target !== undefined && !allowed.has(target) && !target.startsWith(`${dataDir}/`)) {
      writeSync(2, `\nPROBE forbidden target ${target}\n`);
      process.exit(1);
    }
    return original.apply(this, args);
  };
}

guard(net.Socket.prototype, 'connect', (args) => {
  const [first, host] = args.flat();
  if (typeof first === 'object') return first.path || `${first.host}:${first.port}`;
  return typeof first === 'string' ? first : `${host}:${first}`;
});
guard(dgram.Socket.prototype, 'connect', ([port, host]) => `${host}:${port}`);
guard(dgram.Socket.prototype, 'send', (args) => {
  const hostAt = args.findIndex((arg, at) => at > 0 && typeof arg === 'string');
  return hostAt < 0 ? undefined : `${args[hostAt]}:${args[hostAt - 1]}`;
});
