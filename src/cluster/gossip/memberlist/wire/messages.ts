/**
 * Defines memberlist's messages, each a type byte followed by a msgpack map. Field names and order match the Go
 * structs, because msgpack's array form depends on the declaration order.
 */
import { MsgpackReader, MsgpackWriter, type Shape, shapes, type ShapeOf } from '../../../../base/codec/index.ts';

/** First byte of every plain message. */
export const messageType = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  crc: 12,
  error: 13,
  label: 244,
} as const;

export const ping = shapes.struct(
  {
    SeqNo: shapes.uint32,
    /** The intended recipient. Other nodes do not respond. An empty name matches any node. */
    Node: shapes.str,
    SourceAddr: shapes.bytes,
    SourcePort: shapes.uint16,
    SourceNode: shapes.str,
  },
  { omitEmpty: ['SourceAddr', 'SourcePort', 'SourceNode'] },
);
export type Ping = ShapeOf<typeof ping>;

export const indirectPing = shapes.struct(
  {
    SeqNo: shapes.uint32,
    Target: shapes.bytes,
    Port: shapes.uint16,
    Node: shapes.str,
    /** Whether the requester wants a nack if the target does not respond. */
    Nack: shapes.bool,
    SourceAddr: shapes.bytes,
    SourcePort: shapes.uint16,
    SourceNode: shapes.str,
  },
  { omitEmpty: ['SourceAddr', 'SourcePort', 'SourceNode'] },
);
export type IndirectPing = ShapeOf<typeof indirectPing>;

export const ack = shapes.struct({ SeqNo: shapes.uint32, Payload: shapes.bytes });
export type Ack = ShapeOf<typeof ack>;

export const nack = shapes.struct({ SeqNo: shapes.uint32 });

export const suspect = shapes.struct({ Incarnation: shapes.uint32, Node: shapes.str, From: shapes.str });
export type Suspect = ShapeOf<typeof suspect>;

/** If `From` equals `Node`, the node is leaving voluntarily. */
export const dead = shapes.struct({ Incarnation: shapes.uint32, Node: shapes.str, From: shapes.str });
export type Dead = ShapeOf<typeof dead>;

export const alive = shapes.struct({
  Incarnation: shapes.uint32,
  Node: shapes.str,
  Addr: shapes.bytes,
  Port: shapes.uint16,
  Meta: shapes.bytes,
  Vsn: shapes.bytes,
});
export type Alive = ShapeOf<typeof alive>;

export const compress = shapes.struct({ Algo: shapes.int, Buf: shapes.bytes });

export const pushPullHeader = shapes.struct({ Nodes: shapes.int, UserStateLen: shapes.int, Join: shapes.bool });

export const pushPullNode = shapes.struct({
  Name: shapes.str,
  Addr: shapes.bytes,
  Port: shapes.uint16,
  Meta: shapes.bytes,
  Incarnation: shapes.uint32,
  State: shapes.int,
  Vsn: shapes.bytes,
});
export type PushPullNode = ShapeOf<typeof pushPullNode>;

export const userHeader = shapes.struct({ UserMsgLen: shapes.int });

export const errorReply = shapes.struct({ Error: shapes.str });

/** Encodes a message with its type byte. */
export function encodeMessage<In>(type: number, shape: Shape<unknown, In>, value: In): Uint8Array {
  const writer = new MsgpackWriter();
  writer.encoded(Uint8Array.of(type));
  shape.write(writer, value);
  return writer.bytes();
}

/** Decodes a message body, which follows the type byte. @throws MsgpackError */
export function decodeBody<T>(shape: Shape<T, never>, body: Uint8Array): T {
  return shape.read(new MsgpackReader(body));
}

/** Prefixes a payload with the user message type byte. */
export function userMessage(payload: Uint8Array): Uint8Array {
  const message = new Uint8Array(payload.length + 1);
  message[0] = messageType.user;
  message.set(payload, 1);
  return message;
}
