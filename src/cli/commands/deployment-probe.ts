import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { SystemClock } from '../../platform/system-clock.ts';
import { type Connection, tryConnection } from '../cluster-view/index.ts';
import { CliError, command } from '../command.ts';
import { pollUntilClear } from '../shared/service-health.ts';

const failures: Readonly<Partial<Record<Connection, string>>> = {
  refused: 'the connection was refused',
  'timed out': 'the connection timed out',
  unreachable: 'the address is unreachable',
  'no local port': 'no local port is free',
};

export const deploymentProbe = command({
  name: 'deployment-probe',
  operands: 'TARGET...',
  summary: 'Test connections for deploy/cluster.sh',
  description: [
    "Connects to each TARGET, and sends no data. The script runs this command for you, in the network of an application's container.",
    'A TARGET is NAME:PORT. With several ports, as in db:80,443, one of them must accept the connection. Without a port, the name must resolve. Without a name, the command connects to its own address.',
    'It prints "connected", or one line that begins with "failed" for each target that still fails after the timeout. The exit code is then 1.',
  ],
  flags: {
    timeout: { kind: 'duration', value: 'DURATION', help: 'How long a failed connection is repeated. Default: 0s.' },
  },
  async run({ values, args, out }) {
    const isValid = (target: string): boolean => /^[\w.-]*(?::\d+(?:,\d+)*)?$/.test(target) && target !== '';
    if (args.length === 0 || !args.every(isValid))
      throw new CliError('Specify each target as NAME:PORT', { usage: true });
    const clock = new SystemClock();
    const results = await Promise.all(
      args.map((target) => pollUntilClear(clock, values.timeout ?? 0, () => failureOf(target))),
    );
    const lines = results.flatMap((reason, index) => (reason === undefined ? [] : `failed ${args[index]} ${reason}`));
    out(lines.join('\n') || 'connected');
    return lines.length > 0 ? 1 : 0;
  },
});

async function failureOf(target: string): Promise<string | undefined> {
  const [name = '', ports] = target.split(':');
  const found = name === '' ? ownAddresses() : await lookup(name, { all: true }).catch(() => []);
  if (found.length === 0) return 'the name does not resolve';
  if (ports === undefined) return undefined;
  const results = await Promise.all(
    found.flatMap(({ address }) => ports.split(',').map((port) => tryConnection(address, Number(port)))),
  );
  return results.every((result) => result in failures) ? failures[results[0]!] : undefined;
}

/** Other hosts cannot reach a program that listens only on loopback. */
function ownAddresses(): readonly { readonly address: string }[] {
  return Object.values(networkInterfaces()).flatMap((all = []) =>
    all.filter(({ internal, family }) => !internal && family === 'IPv4'),
  );
}
