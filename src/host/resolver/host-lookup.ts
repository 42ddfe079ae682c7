/** The resolver that all checks and joins share, because the threads that it manages belong to the whole process. */
import { lookup } from 'node:dns/promises';
import type { LookupFunction } from 'node:net';
import { lookupWithGetent } from './getent.ts';
import { HostsFile } from './hosts-file.ts';
import { LookupScheduler } from './lookup-scheduler.ts';
import { lookupThreads } from './thread-pool.ts';

const hostsFile = new HostsFile('/etc/hosts');
let shared: LookupScheduler | undefined;

/** It is created at the first lookup, when the size of the thread pool is final. */
function scheduler(): LookupScheduler {
  return (shared ??= new LookupScheduler({
    threads: lookupThreads(),
    isLocal: (name) => name === 'localhost' || hostsFile.has(name),
    inThread: (name, options) => lookup(name, { ...options, all: true }),
    inProcess: lookupWithGetent,
  }));
}

/** Replaces `dns.lookup`. */
export const hostLookup: LookupFunction = (name, { all, family = 0, hints = 0 }, callback) => {
  scheduler()
    .resolve(name, { family: Number(String(family).replace('IPv', '')), hints })
    .then(
      (found) => (all === true ? callback(null, [...found]) : callback(null, found[0]!.address, found[0]!.family)),
      (error: Error) => callback(error, []),
    );
};

/** Returns all addresses of a host, in the system resolver's order. @throws Error when there is none. */
export async function resolveHost(host: string): Promise<readonly string[]> {
  return (await scheduler().resolve(host, { family: 0, hints: 0 })).map(({ address }) => address);
}
