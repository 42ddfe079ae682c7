/** Splits the output of a process without a terminal, which the engine sends as frames on one connection. */

/** A frame starts with a header of 8 bytes: the stream number, three zeros and the length of the payload. */
const headerBytes = 8;

/**
 * Returns a function that takes the connection's chunks. It passes each part of a payload on as it arrives, whereas
 * docker-modem's `demuxStream` buffers a whole frame, and lets an error of the receiver escape.
 */
export function demultiplexer(onPayload: (bytes: Buffer, streamNumber: number) => void): (chunk: Buffer) => void {
  const header = Buffer.alloc(headerBytes);
  let headerLength = 0;
  let payloadLeft = 0;
  return (chunk) => {
    for (let at = 0; at < chunk.length;) {
      if (payloadLeft > 0) {
        const payload = chunk.subarray(at, at + payloadLeft);
        onPayload(payload, header[0]!);
        payloadLeft -= payload.length;
        at += payload.length;
        continue;
      }
      const copied = chunk.copy(header, headerLength, at);
      headerLength = (headerLength + copied) % headerBytes;
      at += copied;
      if (headerLength === 0) payloadLeft = header.readUInt32BE(4);
    }
  };
}
