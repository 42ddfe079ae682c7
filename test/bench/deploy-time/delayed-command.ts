/**
 * `delayed-command.ts ROUND_TRIP_MS HOST,... PROGRAM ARGUMENT...` runs a command of the workstation with delayed SSH
 * connections, and then prints a line of JSON. It is a process of its own, because the proxies must be on the LAN.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { DelayingProxy } from './delaying-proxy.ts';

export interface Measurement {
  readonly seconds: number;
  readonly roundTrips: number;
}

const sshPort = 22;
const [roundTripMs, hosts, program, ...args] = process.argv.slice(2);

const proxies: DelayingProxy[] = [];
const settings = [`Include "${homedir()}/ssh_config"`];
for (const host of hosts!.split(',')) {
  const proxy = new DelayingProxy(Number(roundTripMs));
  proxies.push(proxy);
  settings.push(
    `Host ${host}`,
    'HostName 127.0.0.1',
    `Port ${await proxy.listen(host, sshPort)}`,
    `HostKeyAlias ${host}`,
  );
}
const directory = join(homedir(), 'delayed-ssh');
mkdirSync(directory, { recursive: true });
writeFileSync(join(directory, 'config'), settings.join('\n'));
writeFileSync(join(directory, 'ssh'), `#!/bin/sh\nexec /usr/bin/ssh -F '${directory}/config' "$@"\n`, { mode: 0o755 });

const env = { ...process.env, PATH: `${directory}:${process.env['PATH']}` };
const startMs = performance.now();
const child = spawn(program!, args, { env, stdio: 'inherit' });
await once(child, 'exit');
const measurement: Measurement = {
  seconds: (performance.now() - startMs) / 1000,
  roundTrips: Math.max(...proxies.map(({ roundTrips }) => roundTrips)),
};
process.stdout.write(`\n${JSON.stringify(measurement)}`, () => process.exit(child.exitCode ?? 1));
