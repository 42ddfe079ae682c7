/** The messages about a mounted data directory that the agent does not use, or that does not keep the data. */
import type { ProblemReport } from '../../../base/interfaces/index.ts';
import { shellQuote } from '../../../base/lib/index.ts';
import { migrationAdvice } from './contents.ts';

export type Reason = Pick<ProblemReport, 'cause' | 'remedy'>;

/** A restore replaces all state, and a former voter in a volume would wait for its lost peers, so the volumes must be new. */
const snapshotSteps =
  'stop all writes, run "docker exec CONTAINER portolan snapshot save - > backup.snap", and continue only if it succeeds. ' +
  'Give every server a new, empty volume, even one that has a volume now. ' +
  'Run "docker compose down" and "docker compose up -d", wait for a leader, and run "docker exec -i CONTAINER portolan snapshot restore - < backup.snap". With ACLs, add -token=TOKEN right after "save" and "restore".';

const moveAdvice = `To move a cluster's state, ${snapshotSteps} If a majority of the servers keeps running, restore nothing: remove only this container, create it with an empty volume, and repeat its registrations through the API.`;

const recoverySteps =
  'run "docker compose down" and "docker compose up -d" for all servers; "up --force-recreate" is not enough. ' +
  'That discards the current data, so first export what you need of it, as with "portolan kv export". ' +
  'Do not restore a snapshot of it, which would replace the recovered state.';

/** The next container's address is unknown. A sole voter corrects its own address when it has become the leader. */
function peersCommand(directory: string): string {
  const peers = String.raw`[{\"id\":\"$(cat node-id)\",\"address\":\"127.0.0.1:8300\"}]`;
  return `docker exec -u ${process.getuid?.()} -w ${shellQuote(directory)} CONTAINER sh -c 'echo "${peers}" > raft/peers.json'`;
}

export const reasons = {
  consulServer: {
    cause: 'The mount has the data of a Consul server, which Portolan cannot read and has not changed.',
    remedy: `Mount an empty volume instead. ${migrationAdvice}`,
  },
  defaultIsMounted: {
    cause: 'That directory is also mounted, and takes precedence.',
    remedy: 'Remove the unused mount.',
  },
  defaultHasState: {
    cause: 'That directory already has state, which is lost when the container is removed.',
    remedy: moveAdvice,
  },
  overridden: (directory: string): Reason => ({
    cause: 'That directory takes precedence.',
    remedy: `Remove the unused mount, or save a snapshot, start with a new, empty volume there and -data-dir=${directory}, and restore the snapshot.`,
  }),
  hiddenByDefault: (defaultDirectory: string): Reason => ({
    cause: `The image's anonymous volume hides ${defaultDirectory} in that mount.`,
    remedy: `Mount a new, empty volume at ${defaultDirectory} instead.`,
  }),
  otherPath: (defaultDirectory: string): Reason => ({
    cause: `The image keeps its data in ${defaultDirectory}.`,
    remedy: `Mount the volume at ${defaultDirectory} instead, or add another volume there.`,
  }),
  readOnly: { cause: 'The mount is read-only.', remedy: 'Mount it without the option "ro".' },
  notWritable: (directory: string): Reason => {
    const [user, path] = [process.getuid?.(), shellQuote(directory)];
    return {
      cause: `User ${user} cannot write to the mount.`,
      remedy:
        `Unless it has the data of a Consul server, run "mkdir -p ${path} && chown -R ${user} ${path}" as root on the ` +
        'host, with the path of the mounted directory.',
    };
  },
  notRecorded: {
    cause: 'The agent cannot write the file owner.json to the mount.',
    remedy: 'Check the free space of the mount, and the permissions of that file.',
  },
  notLocked: (error: string): Reason => ({
    cause: `The mount cannot be locked: ${error}.`,
    remedy: 'Give each agent its own volume.',
  }),
  abandoned: (directory: string): Reason => ({
    cause:
      'The mount has the state of an earlier cluster, whose other servers lost theirs with their containers. That state cannot elect a leader, and has been kept.',
    remedy: `To return to that state, run the command at the end, and then ${recoverySteps} To keep the current data instead, ${snapshotSteps} The command is: ${peersCommand(directory)}`,
  }),
  recoveryPending: {
    cause: 'That directory already has state, so the file raft/peers.json in the mount has not been applied.',
    remedy: `To recover the state in the mount, ${recoverySteps}`,
  },
  otherNode: (directory: string, name: string): Reason => ({
    cause: `The mount belongs to ${name === '' ? 'another node' : `the node ${name}`}.`,
    remedy: `Give each agent its own volume. If this agent is that node with a new name, or replaces it, pass -data-dir=${directory}.`,
  }),
};

/** Returns the error with which a server exits instead of starting empty in the default directory. */
export function refusal(directory: string, defaultDirectory: string, { cause, remedy }: Reason): Error {
  return new Error(
    `${directory} is mounted, but this server cannot store its state there. ${cause}\n    ${remedy}\n` +
      `    To run an empty server whose state is lost with its container, pass -data-dir=${defaultDirectory}.`,
  );
}

export function unusedProblem(directory: string, used: string, { cause, remedy }: Reason): ProblemReport {
  return {
    code: 'data_directory_unused',
    subject: directory,
    cause: `${directory} is mounted, but the agent stores its state in ${used}. ${cause}`,
    remedy,
  };
}

export function inMemoryProblem(directory: string): ProblemReport {
  return {
    code: 'data_directory_unused',
    subject: directory,
    cause: `${directory} is mounted, but with -dev, keys, sessions and ACLs are stored in memory and lost on restart.`,
    remedy: 'To keep them, use the command: agent -server -bootstrap-expect=1 -ui -client=0.0.0.0',
  };
}
