/**
 * One question and its answer over Node's handle of a TCP socket, without `node:net` around it. That module and its streams
 * take a fifth of a quick command's processor time to load and to run for the first time. The handle is no public
 * interface, so it is used only in versions of Node.js that it is known in; all others take `node:net`.
 */

/** Major versions; the tests of lone GETs pass on each. */
const knownIn = /^(20|22|24)\./;
/** libuv's code for the end of a stream, on all systems. */
const endOfStream = -4095;
const ipv4 = /^\d+\.\d+\.\d+\.\d+$/;

interface Request {
  oncomplete: (status: number) => void;
}

/** Its methods return a negative code when they fail. */
interface Handle {
  onread: (memory: ArrayBuffer | undefined) => void;
  connect(request: Request, address: string, port: number): number;
  writeLatin1String(request: Request, text: string): number;
  readStart(): number;
  close(): void;
}

interface Bindings {
  (name: 'tcp_wrap'): {
    readonly TCP: new (type: number) => Handle;
    readonly TCPConnectWrap: new () => Request;
    readonly constants: { readonly SOCKET: number };
  };
  (name: 'stream_wrap'): {
    readonly WriteWrap: new () => Request;
    readonly streamBaseState: Int32Array;
    readonly kReadBytesOrError: number;
    readonly kArrayBufferOffset: number;
  };
}

export interface Listener {
  readonly onData: (chunk: Buffer) => void;
  /** @param isWhole whether the other side has ended the stream, and nothing has failed. */
  readonly onEnd: (isWhole: boolean) => void;
}

/** @returns what closes the socket; undefined where it cannot be done this way, and nothing was done. */
export function askBare(host: string, port: number, question: string, listener: Listener): (() => void) | undefined {
  const { binding } = process as unknown as { readonly binding?: Bindings };
  // Where it would warn (--pending-deprecation) or refuse (--permission), another function stands in its place.
  if (!knownIn.test(process.versions.node) || binding?.name !== 'binding' || 'permission' in process) return undefined;
  if (!ipv4.test(host) || port !== (port & 0xffff)) return undefined;
  const { TCP, TCPConnectWrap, constants } = binding('tcp_wrap');
  const { WriteWrap, streamBaseState: state, kReadBytesOrError, kArrayBufferOffset } = binding('stream_wrap');
  const handle = new TCP(constants.SOCKET);
  const succeeds = (status: number): boolean => {
    if (status < 0) listener.onEnd(false);
    return status >= 0;
  };
  handle.onread = (memory) => {
    const bytes = state[kReadBytesOrError]!;
    if (bytes < 0) listener.onEnd(bytes === endOfStream);
    else if (memory !== undefined) listener.onData(Buffer.from(memory, state[kArrayBufferOffset], bytes));
  };
  const connecting = new TCPConnectWrap();
  connecting.oncomplete = (status) => {
    const writing = new WriteWrap();
    writing.oncomplete = succeeds;
    if (succeeds(status) && succeeds(handle.writeLatin1String(writing, question))) succeeds(handle.readStart());
  };
  succeeds(handle.connect(connecting, host, port));
  return () => handle.close();
}
