// Stand-ins for the host's loopback interface and the nftables table.
import { ClusterPorts } from '../../../../src/host/cluster-ports/index.ts';
import type { HostModel } from '../../../../src/host/host-model/index.ts';
import type {
  ClusterPortTable,
  ContainerPort,
  SocketAddress,
  FileStore,
} from '../../../../src/base/interfaces/index.ts';
import { silentLogger } from '../../../helpers/components/registrator.ts';

export class FakeLoopback {
  readonly listening = new Set<number>();
  /** The ports that another program uses. */
  readonly busy = new Set<number>();

  async listen(local: SocketAddress) {
    if (local.address !== '127.0.0.1') throw new Error(`${local.address} is not the loopback address`);
    if (this.busy.has(local.port) || this.listening.has(local.port)) throw new Error('address already in use');
    this.listening.add(local.port);
    return { local, close: async () => void this.listening.delete(local.port) };
  }
}

export class FakeTable implements ClusterPortTable {
  hasClusterPorts = true;
  isFailing = false;
  /** What the kernel has. It outlives an agent process. */
  written: readonly ContainerPort[] = [];
  /** Every list that was written. */
  readonly history: (readonly ContainerPort[])[] = [];
  /** Resolves when a write has reached the kernel. */
  delay = async (): Promise<void> => {};
  #writing = Promise.resolve();

  /** Gives a new process the ports that the kernel has, and writes its changes in batches. */
  follow(host: HostModel): void {
    host.registrations.restorePorts(this.written);
    let isDue = false;
    host.onChange(({ kind }) => {
      if (kind !== 'ports' || isDue) return;
      isDue = true;
      this.#writing = this.#writing.then(async () => {
        const { ports } = host.snapshot;
        isDue = false;
        await this.delay();
        if (this.isFailing) return;
        this.written = ports;
        this.history.push(ports);
      });
    });
  }

  onSupportChange(): void {}

  async applied(): Promise<void> {
    await this.#writing;
    if (this.isFailing) throw new Error('nft failed');
  }
}

export function clusterPortsOf(
  files: FileStore | undefined,
  more: Partial<ConstructorParameters<typeof ClusterPorts>[0]> = {},
): ClusterPorts {
  return new ClusterPorts({
    range: { min: 56_000, max: 60_999 },
    files,
    network: new FakeLoopback(),
    registrations: { scanned: Promise.resolve(), removeClusterPort: () => {} },
    logger: silentLogger,
    registeredPorts: () => [],
    onPortLost: () => {},
    ...more,
  });
}
