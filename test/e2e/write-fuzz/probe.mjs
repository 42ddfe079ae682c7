/**
 * Runs inside the fuzzed agent (`node --import`). It reports event loop stalls, measured in CPU time of the main
 * thread. It also terminates the agent if the agent tries to connect to anything other than the fuzzer's mock servers.
 */
import dgram from 'node:dgram';
import { subscribe } from 'node:diagnostics_channel';
import { openSync, readSync, writeSync } from 'node:fs';
import net from 'node:net';

/**
 * The sampling interval, in ms. A sample is also taken at the start of each request, so that several concurrent
 * requests are not reported as one long stall.
 */
const sampleIntervalMs = 20;
/** The shortest stall that is reported, in ms. */
const reportedStallMs = 50;
/** The `host:port` pairs and socket paths that the agent may connect to. */
const allowed = new Set(JSON.parse(process.env.FUZZ_ALLOWED_TARGETS ?? '[]'));
/** The agent may also connect to sockets in its data directory, because the lock of that directory is a Unix socket. */
const dataDir = process.env.FUZZ_DATA_DIR;

function mainThreadCpuClock() {
  if (process.platform === 'linux') {
    const file = openSync('/proc/thread-self/schedstat', 'r');
    const buffer = Buffer.alloc(64);
    return () => Number.parseInt(buffer.toString('latin1', 0, readSync(file, buffer, 0, buffer.length, 0)), 10) / 1e6;
  }
  return () => {
    const { user, system } = process.threadCpuUsage();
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

/**
 * Wraps a socket method so that the agent exits instead of contacting a target that is not allowed. `targetOf` extracts
 * the target from the arguments, or returns undefined if the call names none.
 */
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
