/** Sends handmade gossip messages to a test agent, as any holder of the gossip key can. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { Keyring } from '../../../src/cluster/gossip/memberlist/index.ts';
import { alive, dead, encodeMessage, messageType } from '../../../src/cluster/gossip/memberlist/wire/messages.ts';
import { sealPackets, type Security } from '../../../src/cluster/gossip/memberlist/wire/packet.ts';
import { sealStream } from '../../../src/cluster/gossip/memberlist/wire/stream-message.ts';
import { encodeTags, type Tags } from '../../../src/cluster/gossip/serf/tags.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { SeededRandom } from '../../helpers/sim/seeded-random.ts';

/** A member as `/v1/agent/members` lists it. */
export interface ListedMember {
  readonly Name: string;
  readonly Port: number;
  readonly Tags: Tags;
  readonly Status: number;
}

export class GossipSender {
  readonly #security: Security;
  readonly #random = new SeededRandom(1);

  /** @param key The gossip key in base64. */
  constructor(key: string) {
    const keyring = new Keyring([Buffer.from(key, 'base64')]);
    this.#security = { keyring, verifyIncoming: true, verifyOutgoing: true, label: new Uint8Array() };
  }

  async sendPackets(agent: TestAgent, messages: readonly Uint8Array[]): Promise<void> {
    const socket = createSocket('udp4');
    for (const packet of sealPackets(messages, this.#security, { compress: true, crc: false, random: this.#random })) {
      await new Promise((resolve) => socket.send(packet, agent.ports.serf_lan, '127.0.0.1', resolve));
    }
    socket.close();
  }

  /** Sends one message over TCP, and waits until the agent has closed the connection. */
  async sendStream(agent: TestAgent, message: Uint8Array): Promise<void> {
    const socket = connect(agent.ports.serf_lan, '127.0.0.1').resume();
    socket.write(sealStream(message, this.#security, { compress: true, dialled: true, random: this.#random }));
    await once(socket, 'close');
  }
}

/** Encodes an alive message for a member on the loopback address. */
export function aliveMessage({ Name, Port, Tags }: Omit<ListedMember, 'Status'>, Incarnation = 1): Uint8Array {
  const [Addr, Vsn] = [Uint8Array.of(127, 0, 0, 1), Uint8Array.of(1, 5, 2, 2, 5, 4)];
  return encodeMessage(messageType.alive, alive, { Incarnation, Node: Name, Addr, Port, Meta: encodeTags(Tags), Vsn });
}

/** Encodes the message with which a member announces that it has stopped. */
export function deadMessage(name: string, Incarnation: number): Uint8Array {
  return encodeMessage(messageType.dead, dead, { Incarnation, Node: name, From: name });
}

export async function membersOf(agent: TestAgent, token?: string): Promise<readonly ListedMember[]> {
  return (await agent.get('/v1/agent/members', token)).json as ListedMember[];
}
