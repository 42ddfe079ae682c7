/**
 * Keeps archives of the data directories and the log files that were removed, and returns them at any later time, to
 * stopped or running servers. It then checks that no server has destroyed a returned write.
 */
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { isSegment, readKeys, readSegmentProofs } from './files.ts';
import { type Files, type Host, type Hosts, stops } from './hosts.ts';

/** The longest time for which a server keeps running with the returned files, in ms. It covers two file checks. */
const runningMsMax = 5_000;
const termPath = 'raft/term';

export class Copies {
  readonly #hosts: Hosts;
  readonly #random: SeededRandom;

  constructor(hosts: Hosts, random: SeededRandom) {
    this.#hosts = hosts;
    this.#random = random;
  }

  /** Archives the directory of a server. That of a running one is copied at one instant, like a disk image. */
  async takeArchive(host: Host): Promise<void> {
    const hosts = this.#hosts;
    if (!host.isIntact) return;
    if (this.#random.chance(0.5)) await hosts.stop(host, 'clean stop');
    const { disk, name } = host.machine;
    hosts.note(`the operator archives the directory of ${name}`);
    host.archive = new Map(disk.files().map((path) => [path, disk.readFile(path)]));
    await hosts.start(host);
  }

  /** Returns files to one server, and restarts it or leaves it running. */
  async returnFiles(): Promise<void> {
    const hosts = this.#hosts;
    const candidates = hosts.all.filter(
      ({ isGone, archive, removedFiles }) => !isGone && (archive !== undefined || removedFiles.size > 0),
    );
    if (candidates.length === 0) return;
    const host = this.#random.pick(candidates);
    if (this.#random.chance(0.5)) await hosts.stop(host, this.#random.pick(stops));
    const state = host.machine.process === undefined ? 'stopped' : 'running';
    const archive = host.removedFiles.size === 0 || this.#random.chance(0.5) ? host.archive : undefined;
    const event = archive === undefined ? `put files back on a ${state} server` : `unpack on a ${state} server`;
    hosts.count(event);
    hosts.note(`${event}: ${host.machine.name}`);
    if (archive === undefined) this.#write(host, host.removedFiles);
    else this.#unpack(host, this.#withoutForgottenVote(host, archive));
    host.removedFiles.clear();

    await hosts.wait(this.#random.next() * runningMsMax);
    if (this.#random.chance(0.7)) await hosts.stop(host, this.#random.pick(stops));
    await hosts.start(host);
  }

  /** Stops a server, and puts back the log files that were removed from it. */
  async putFilesBack(host: Host): Promise<void> {
    await this.#hosts.stop(host, 'clean stop');
    this.#write(host, host.removedFiles);
    host.removedFiles.clear();
  }

  /** Requires that each acknowledged write of the returned files is in its server's state, or still in a file. */
  checkReturnedWrites(): void {
    const hosts = this.#hosts;
    for (const host of hosts.all.filter(({ returnedKeys }) => returnedKeys.size > 0)) {
      const { disk, name } = host.machine;
      const stored = disk.files().flatMap((path) => readKeys(disk.readFile(path)));
      const existing = new Set([...stored, ...hosts.listKeys(host).map(({ Key }) => Key)]);
      for (const [key, path] of host.returnedKeys) {
        if (!existing.has(key)) hosts.fail(`${name} has destroyed ${key}, which was put back in ${path}`);
      }
      if (disk.files().some((path) => path.includes('.kept-'))) hosts.count('renamed file');
      host.returnedKeys.clear();
    }
  }

  /**
   * A server that forgets its vote can help to elect a second leader in that term, which Raft cannot survive. The term file
   * therefore stays while another server could still campaign for that term. The manual states this limit.
   */
  #withoutForgottenVote(host: Host, archive: Files): Files {
    const termOf = ({ machine, lastTerm }: Host): number => machine.process?.node.term ?? lastTerm;
    const { disk } = host.machine;
    const isTermOpen = this.#hosts.all.some((other) => !other.isGone && termOf(other) < termOf(host));
    return isTermOpen && disk.files().includes(termPath)
      ? new Map(archive).set(termPath, disk.readFile(termPath))
      : archive;
  }

  #unpack(host: Host, archive: Files): void {
    if (this.#random.chance(0.3)) {
      this.#hosts.note('its directory is emptied first');
      host.machine.disk.remove('raft');
    }
    this.#write(host, archive);
    host.archive = undefined;
    // A server with a whole older directory cannot be told from one that is behind, so its leader replaces that state.
    if (this.#hosts.all.length > 1) host.returnedKeys.clear();
    // The archive also replaces the files that prove the later writes.
    this.#hosts.oracle.recordDamagedStart(Number.POSITIVE_INFINITY, []);
  }

  #write(host: Host, files: Files): void {
    const hosts = this.#hosts;
    const { disk } = host.machine;
    const describeLog = (paths: readonly string[]): string => paths.join(' ').replaceAll(/raft\/(log\/0+)?/g, '');
    hosts.note(`it has ${describeLog(disk.files())}, and gets ${describeLog([...files.keys()])}`);
    // A server that refuses to start has recorded no loss, so an overwritten file may have been its only proof.
    if (host.refusal !== undefined && disk.files().some((path) => files.has(path))) host.lastIndex = host.highestIndex;
    for (const [path, bytes] of files) {
      disk.replaceFile(path, bytes);
      hosts.recordChange(host, path);
    }
    for (const [path, bytes] of files) {
      if (!isSegment(path)) continue;
      for (const key of readKeys(bytes)) if (hosts.oracle.isAcknowledged(key)) host.returnedKeys.set(key, path);
      hosts.oracle.recordReturnedFile(Math.max(...readSegmentProofs(path, bytes).map(({ index }) => index)));
    }
  }
}
