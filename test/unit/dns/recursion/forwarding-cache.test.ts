// Tests which queries may share a response. container-dns/forwarding.test.ts tests the lifetimes.
import packet, { type Answer, type Packet } from 'dns-packet';
import { expect, test } from 'vitest';
import { ForwardingCache } from '../../../../src/dns/recursion/forwarding-cache.ts';
import { opcodeQuery, type Query } from '../../../../src/dns/wire/message.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const name = 'www.example.org';
const edns = (fields: object = {}): Packet => ({
  additionals: [{ type: 'OPT', name: '.', udpPayloadSize: 1232, ...fields } as unknown as Answer],
});

test.each<[string, Packet, 'udp' | 'tcp', number]>([
  ['only its ID', { id: 2 }, 'udp', 1],
  ['its transport', {}, 'tcp', 2],
  ['its name', { questions: [{ name: 'wwx.example.org', type: 'A' }] }, 'udp', 2],
  ['its class', { questions: [{ name, type: 'A', class: 'CH' }] }, 'udp', 2],
  ['the flag that disables DNSSEC checks', { flags: packet.CHECKING_DISABLED }, 'udp', 2],
  ['the flag that requests DNSSEC records', edns({ flags: packet.DNSSEC_OK }), 'udp', 2],
  ['its maximum size', edns({ udpPayloadSize: 512 }), 'udp', 2],
  ['a client subnet', edns({ options: [{ code: 8, ip: '192.0.2.0', sourcePrefixLength: 24 }] }), 'udp', 2],
])(
  'a second query that differs in %s is forwarded only if its response can differ',
  async (_, change, transport, expected) => {
    let forwarded = 0;
    const forward = async (query: Query): Promise<Buffer> => {
      forwarded++;
      const answers: Answer[] = [{ type: 'A', name, ttl: 300, data: '192.0.2.1' }];
      return packet.encode({ ...packet.decode(query.packet), type: 'response', answers, additionals: [] });
    };
    const cache = new ForwardingCache({ clock: new VirtualClock(), random: new SeededRandom(1) }, { forward });
    const queryWith = (fields: Packet): Query => {
      const bytes = packet.encode({ type: 'query', id: 1, questions: [{ name, type: 'A' }], ...edns(), ...fields });
      return { id: bytes.readUInt16BE(0), opcode: opcodeQuery, packet: bytes } as Query;
    };
    await cache.forward(queryWith({}), 'udp', '172.17.0.2');
    await cache.forward(queryWith(change), transport, '172.17.0.2');
    expect(forwarded).toBe(expected);
  },
);
