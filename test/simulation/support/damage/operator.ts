/** An operator who does what the servers advise, and nothing else. Advice that is not listed here is a violation. */
import { buffer } from 'node:stream/consumers';
import { quorumOf, votersOf } from '../../../../src/cluster/raft/index.ts';
import type { SavedState } from '../../../../src/cluster/server/log/command-log.ts';
import { streamOf } from '../../../../src/cluster/server/log/memory-log.ts';
import type { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import type { Copies } from './copies.ts';
import { movedFolder } from './files.ts';
import type { Host, Hosts } from './hosts.ts';

/** How long the operator waits before reading the problems, in ms. It covers several elections and a file check. */
const patienceMs = 8_000;
/** The number of times that the operator reads the problems before the cluster counts as unrecoverable. */
const stepsMax = 25;
const peersPath = 'raft/peers.json';
const acceptancePattern = /touch '?\/data\/(raft\/accept-loss-\d+)/;
const olderFilesPattern = /To keep the newer one, move these out of the data directory: (.*?)\. To return/;
const newerFilesPattern = /move these out instead: (.*?), and (\S+) if it exists/;

interface Advice {
  readonly name: string;
  readonly pattern: RegExp;
  /** Whether the condition in the advice holds. */
  applies?(host: Host, text: string): boolean;
  follow?(host: Host, text: string): Promise<void> | void;
}

export class Operator {
  readonly #hosts: Hosts;
  readonly #copies: Copies;
  readonly #random: SeededRandom;
  #movedFiles = 0;
  #backup: SavedState | undefined;
  #mustRestore = false;

  /** The known advice. If several apply, the operator follows the first, which is the one that loses the least. */
  readonly #advice: readonly Advice[] = [
    {
      name: 'delete node-id',
      pattern: /Delete the file in the data directory to get a new ID/,
      follow: ({ machine }) => machine.disk.remove('node-id'),
    },
    {
      name: 'return to the older history',
      pattern: newerFilesPattern,
      applies: () => this.#hosts.all.length === 1 && this.#random.chance(0.5),
      follow: (host, text) => {
        this.#moveFiles(host, newerFilesPattern.exec(text)!.slice(1).join(' '));
        this.#hosts.oracle.recordRecovery();
      },
    },
    {
      name: 'keep the newer history',
      pattern: olderFilesPattern,
      follow: (host, text) => this.#moveFiles(host, olderFilesPattern.exec(text)![1]!),
    },
    {
      name: 'remove the returned files',
      pattern: /move the files that were put back out of the data directory/,
      follow: (host) =>
        this.#moveFiles(host, [...host.damagedPaths].filter((path) => /\/(log|snapshots)\//.test(path)).join(' ')),
    },
    {
      name: 'restart with the new files',
      pattern: /The next start uses the new files\. First save the current state/,
      follow: (host) => this.#saveAndStop(host),
    },
    {
      name: 'restart with the returned files',
      pattern: /If you have put the lost files back, restart this server/,
      follow: (host) => this.#hosts.stop(host, 'clean stop'),
    },
    {
      name: 'put the files back',
      pattern: /were moved or compressed, stop this server, put them back/,
      // In the other cases, the operator finds the files only later.
      applies: ({ removedFiles }) => removedFiles.size > 0 && this.#random.chance(0.3),
      follow: (host) => this.#copies.putFilesBack(host),
    },
    {
      name: 'move the directory',
      pattern: /stop this server, move (?:all contents of its data|its raft) directory elsewhere/,
      applies: (host, text) => this.#mayMoveDirectory(host, text),
      follow: (host, text) => this.#moveDirectory(host, text),
    },
    {
      name: 'correct peers.json',
      pattern: /The file was kept; correct or delete it/,
      follow: correctPeersFile,
    },
    {
      name: 'restore node-id',
      pattern: /restore the file node-id/,
      applies: (host, text) => findFormerId(host, text) !== undefined,
      follow: async (host, text) => {
        await this.#hosts.stop(host, 'clean stop');
        host.machine.disk.writeFile('node-id', Buffer.from(findFormerId(host, text)!));
      },
    },
    {
      name: 'save and restart',
      pattern: /If it was deleted, run "portolan snapshot save -stale - > FILE" on this server first, and then restart/,
      follow: (host) => this.#saveAndStop(host),
    },
    {
      name: 'accept the loss',
      pattern: acceptancePattern,
      applies: (host) => this.#mayAcceptLoss(host),
      follow: ({ machine }, text) => {
        this.#hosts.oracle.recordReport(text, false);
        machine.disk.writeFile(acceptancePattern.exec(text)![1]!, new Uint8Array());
      },
    },
    {
      name: 'give up a different history',
      pattern: /If both servers belong to one cluster, .* its data directory (?:elsewhere )?and start it again/,
      follow: async (host) => {
        await this.#hosts.stop(host, 'clean stop');
        this.#hosts.emptyDirectory(host);
      },
    },
    {
      name: 'recover with peers.json',
      pattern: /permanently lost, (?:recover with raft\/peers\.json|continue with the remaining data)/,
      applies: (host) => this.#hosts.leader === undefined && this.#isMajorityLost(host),
      follow: () => this.#recoverWithPeersFile(),
    },
    {
      name: 'replace a server',
      pattern: /permanently lost, replace it|Start the other servers\.|Start the missing servers/,
      applies: () => this.#hosts.all.some(({ isGone }) => isGone),
      follow: () => this.#hosts.emptyDirectory(this.#hosts.all.find(({ isGone }) => isGone)!),
    },
    {
      name: 'transfer the leadership',
      pattern: /If the leader cannot read its own files, run "portolan operator raft transfer-leader"/,
      applies: (_, text) => text.includes('The last transfer failed'),
      follow: ({ machine }) => void machine.process!.node.transferLeadership().catch(() => undefined),
    },
    {
      name: 'wait',
      pattern: /[Cc]heck (?:retry_join and )?the problems that|[Rr]un "portolan doctor" on the (?:leader|others)/,
    },
    { name: 'wait', pattern: /gets its vote once it has caught up, so wait/ },
    { name: 'wait', pattern: /Check that the server is running|Fix the disk problem that the other server reports/ },
    {
      name: 'wait',
      pattern: /Follow the remedy of the problem raft_entries_lost|and accept its loss too if it reports one/,
    },
  ];

  constructor(hosts: Hosts, copies: Copies, random: SeededRandom) {
    this.#hosts = hosts;
    this.#copies = copies;
    this.#random = random;
  }

  async takeBackup({ machine }: Host): Promise<void> {
    const saving = machine.process!.log.save().then(async ({ meta, chunks }) => {
      const state = await buffer(chunks());
      this.#backup = { meta, chunks: () => streamOf([state]) };
    });
    await this.#hosts.cluster.within(
      saving.catch(() => undefined),
      120_000,
    );
  }

  /** Starts all servers and follows their advice until the cluster is healthy. */
  async restoreHealth(): Promise<void> {
    const hosts = this.#hosts;
    for (let step = 0; step < stepsMax; step++) {
      for (const host of hosts.all) if (host.refusal === undefined) await hosts.start(host);
      const hasRefusal = hosts.all.some(({ refusal, isGone }) => refusal !== undefined && !isGone);
      await hosts.wait(hasRefusal ? 0 : patienceMs, () => this.#isHealthy());
      if (this.#mustRestore && hosts.leader !== undefined) await this.#restoreBackup(hosts.leader);
      else if (this.#isHealthy()) return;
      else await this.#followAdvice();
    }
    hosts.fail('the advice does not lead to a healthy cluster');
    await hosts.wait(0);
  }

  #isHealthy(): boolean {
    const hosts = this.#hosts;
    const leader = hosts.leader?.machine.process!.node;
    if (leader === undefined || hosts.running.length < hosts.all.length) return false;
    const voterIds = votersOf(leader.configuration.configuration).map(({ ID }) => ID);
    return hosts.all.every(
      (host) =>
        voterIds.includes(host.machine.id) &&
        host.machine.process!.node.isCurrent &&
        host.machine.process!.node.health.loss === undefined &&
        this.#readAdvice(host).length === 0,
    );
  }

  #readAdvice(host: Host): readonly string[] {
    if (host.isGone) return [];
    if (host.refusal !== undefined) return [host.refusal];
    // The reports of a completed repair only ask to end the clean-up, and to move files that the server does not use.
    const problems = this.#hosts
      .problemsOf(host)
      .filter(({ code }) => code !== 'raft_log_damaged' && code !== 'raft_files_renamed');
    return problems.map(({ cause, remedy }) => `${cause} ${remedy}`);
  }

  async #followAdvice(): Promise<void> {
    const hosts = this.#hosts;
    const messages = hosts.all.flatMap((host) => this.#readAdvice(host).map((text) => ({ host, text })));
    for (const { host, text } of messages) {
      const isKnown = this.#advice.some(({ pattern }) => pattern.test(text));
      if (!isKnown) hosts.fail(`${host.machine.name} gives no known advice: ${text}`);
    }
    for (const advice of this.#advice) {
      const message = messages.find(
        ({ host, text }) => advice.pattern.test(text) && (advice.applies?.(host, text) ?? true),
      );
      if (message === undefined || advice.follow === undefined) continue;
      hosts.note(`the operator follows the advice of ${message.host.machine.name}: ${advice.name}`);
      hosts.count(advice.name);
      await advice.follow(message.host, message.text);
      message.host.refusal = undefined;
      return;
    }
  }

  async #saveAndStop(host: Host): Promise<void> {
    if (host.isIntact) this.#hosts.fail(`${host.machine.name} reports a disk failure with intact files`);
    await this.takeBackup(host);
    await this.#hosts.stop(host, 'clean stop');
  }

  /** @param paths the files and folders, separated by spaces. */
  #moveFiles({ machine: { disk } }: Host, paths: string): void {
    for (const path of paths.split(' ')) {
      const files = disk.files().filter((file) => file === path || file.startsWith(`${path}/`));
      for (const file of files) disk.writeFile(`${movedFolder}${++this.#movedFiles}`, disk.readFile(file));
      disk.remove(path);
    }
  }

  async #moveDirectory(host: Host, text: string): Promise<void> {
    const hosts = this.#hosts;
    await hosts.stop(host, 'clean stop');
    if (text.includes('move its raft directory')) host.machine.disk.remove('raft');
    else hosts.emptyDirectory(host);
    if (this.#hasOtherCopy(host)) return;
    hosts.oracle.recordRecovery();
    this.#mustRestore = this.#backup !== undefined;
  }

  async #restoreBackup({ machine }: Host): Promise<void> {
    const hosts = this.#hosts;
    hosts.note('the operator restores the backup');
    hosts.count('restore a backup');
    hosts.oracle.recordRecovery();
    const restoring = machine.process!.log.restore(this.#backup!).then(() => (this.#mustRestore = false));
    await hosts.cluster.within(restoring.catch(() => undefined));
    hosts.oracle.recordRecovery();
  }

  /** A report can always be cleared. A server that still waits accepts the loss unless a remaining voter may have a copy. */
  #mayAcceptLoss({ machine }: Host): boolean {
    const { missing } = machine.process?.node.health.loss ?? {};
    return missing === undefined || missing.unheard.length === 0 || missing.unheard.some(({ ID }) => !this.#exists(ID));
  }

  #mayMoveDirectory(host: Host, text: string): boolean {
    if (host.refusal !== undefined) return true;
    if (!text.includes('If none of them has the data')) return this.#isMajorityLost(host);
    return !this.#hasOtherCopy(host, host.machine.process!.node.health.loss?.missing?.through);
  }

  /** Returns whether the log of another server reaches `index`. */
  #hasOtherCopy(host: Host, index = 1): boolean {
    const others = this.#hosts.all.filter((other) => other !== host && !other.isGone);
    return others.some(({ machine, highestIndex }) => (machine.process?.node.lastIndex ?? highestIndex) >= index);
  }

  #exists(id: string): boolean {
    return this.#hosts.all.some(({ isGone, ids }) => !isGone && ids.has(id));
  }

  /** A former ID does not count, because the advice to restore one takes precedence wherever a server gives it. */
  #isMajorityLost({ machine }: Host): boolean {
    const voters = votersOf(machine.process!.node.electorate);
    const currentIds = this.#hosts.all.filter(({ isGone }) => !isGone).map((host) => host.machine.id);
    return voters.filter(({ ID }) => currentIds.includes(ID)).length < quorumOf(voters.length);
  }

  async #recoverWithPeersFile(): Promise<void> {
    const hosts = this.#hosts;
    const remaining = hosts.running.filter(({ machine }) => machine.process!.node.lastIndex > 0);
    const peers = remaining.map(({ machine }) => ({ id: machine.id, address: `${machine.address}:8300` }));
    for (const host of remaining) {
      await hosts.stop(host, 'clean stop');
      host.machine.disk.writeFile(peersPath, Buffer.from(JSON.stringify(peers)));
    }
    // The longest log is certain to win only if the election needs every listed server.
    const isUnanimous = quorumOf(remaining.length) === remaining.length;
    hosts.oracle.recordRecovery(isUnanimous ? remaining.map(({ machine }) => machine.name) : []);
  }
}

/** Lists the server with the entry that the error prints. Without one, the server must start without the file. */
function correctPeersFile({ machine: { disk, address } }: Host, error: string): void {
  const entry = /its entry is (\{.*?\})/.exec(error)?.[1];
  if (entry === undefined) return disk.remove(peersPath);
  const peers = JSON.parse(disk.readFile(peersPath).toString()) as readonly { readonly address: string }[];
  const others = peers.filter((peer) => !peer.address.startsWith(`${address}:`));
  disk.writeFile(peersPath, Buffer.from(JSON.stringify([...others, JSON.parse(entry)])));
}

/** Returns an earlier ID of this server that the text lists as a voter. */
function findFormerId({ ids, machine }: Host, text: string): string | undefined {
  return [...ids].find((id) => id !== machine.id && text.includes(id));
}
