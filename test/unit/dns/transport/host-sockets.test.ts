// Tests that a server on a wildcard address responds from the address that was queried. Hosts with several or changing
// addresses are tested in test/interop/dns-addresses.test.ts.
import { createSocket, type SocketOptions } from 'node:dgram';
import { once } from 'node:events';
import { afterEach, expect, test } from 'vitest';
import { parseConnectedLoopback } from '../../../../src/dns/transport/host-addresses.ts';
import { type Listener, listenUdp } from '../../../../src/dns/transport/udp-listener.ts';
import { SystemClock } from '../../../../src/platform/system-clock.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { hasIpv6 } from '../../../helpers/dns-client.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

/** Starts a listener that echoes every packet. */
async function listen(host: string, port = 0): Promise<Listener> {
  const listener = await listenUdp(host, port, {
    clock: new SystemClock(),
    logger: silentLogger,
    metrics: silentMetrics,
    respond: (packet) => Promise.resolve(packet),
    cache: () => ({ cached: () => undefined, countCached: () => {} }),
  });
  closing.push(() => listener.close());
  return listener;
}

/** Queries over a connected socket as resolvers do, so the kernel drops responses from any other address. */
async function query(address: string, port: number): Promise<string> {
  const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4');
  closing.push(() => socket.close());
  socket.connect(port, address);
  await once(socket, 'connect');
  socket.send('question');
  const [reply] = (await once(socket, 'message', { signal: AbortSignal.timeout(30_000) })) as [Buffer];
  return reply.toString();
}

test.runIf(process.platform === 'linux')(
  'a listener on 0.0.0.0 sends each response from the loopback address that was queried, starting with the first query',
  async () => {
    const { port } = await listen('0.0.0.0');
    for (const address of ['127.0.0.1', '127.0.0.2', '127.0.1.1', '127.0.0.2']) {
      expect(await query(address, port)).toBe('question');
    }
  },
);

test.runIf(hasIpv6)('a listener on :: responds at ::1', async () => {
  const { port } = await listen('::');
  expect(await query('::1', port)).toBe('question');
});

test('binding fails if another socket has the port, even one that allows sharing', async () => {
  const options: SocketOptions = { type: 'udp4', reuseAddr: true };
  const other = createSocket(options);
  closing.push(() => other.close());
  await new Promise<void>((resolve) => other.bind(0, '127.0.0.1', resolve));
  await expect(listen('0.0.0.0', other.address().port)).rejects.toThrow('EADDRINUSE');
});

test('/proc/net/udp is parsed into the loopback addresses that clients are connected to', () => {
  // /proc/net/udp uses hexadecimal in host byte order. Port 8600 is 2198, and 127.0.0.2 is 0200007F on a little-endian
  // machine.
  const word = new Uint32Array(Uint8Array.of(127, 0, 0, 2).buffer)[0]!.toString(16).toUpperCase().padStart(8, '0');
  const rest = '01 00000000:00000000 00:00000000 00000000     0        0 1234 2 0000000000000000 0';
  const table = `   sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops
  181: 00000000:2198 00000000:0000 ${rest}
 1903: 0100007F:C350 ${word}:2198 ${rest}
 1904: 0100007F:C351 ${word}:0035 ${rest}
 1905: 01004D0A:C352 01004D0A:2198 ${rest}
`;
  expect([...parseConnectedLoopback(table, 8600)]).toEqual([[50_000, '127.0.0.2']]);
});
