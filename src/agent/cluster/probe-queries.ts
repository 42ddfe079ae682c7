/** Tells any agent of the datacenter how far a test connection has come on this host. The subject is `SOURCE_PORT:PORT`. */
import { record, shapes, text } from '../../base/codec/index.ts';
import { emptyProbeRecord, type ProbeEvent, type ProbeRecord } from '../../base/lib/index.ts';
import { NodeQueries, type NodeQueriesOptions } from './node-queries.ts';

const response = record<ProbeRecord>({
  source: shapes.str,
  events: shapes.fullList(text<ProbeEvent>()),
  forwardChains: shapes.fullList(shapes.str),
  isConntrackFull: shapes.bool,
  error: shapes.str,
});

type RecordReader = (sourcePort: number, port: number) => Promise<ProbeRecord>;

export class ProbeQueries extends NodeQueries<ProbeRecord> {
  #readRecord: RecordReader | undefined;

  constructor(options: NodeQueriesOptions) {
    super(options, {
      name: 'portolan:probe-record',
      response,
      errors: { timeout: 'nft did not respond in time', busy: 'its agent is reading the records of other connections' },
      failure: emptyProbeRecord,
      read: async (subject) => {
        const [sourcePort = 0, port = 0] = subject.split(':').map(Number);
        return (
          (await this.#readRecord?.(sourcePort, port)) ?? emptyProbeRecord('its agent runs without -virtual-addresses')
        );
      },
    });
  }

  /** Only an agent with an nftables table has records. */
  useReader(readRecord: RecordReader): void {
    this.#readRecord = readRecord;
  }
}
