/** What a marker test needs from a workstation and two hosts, which are real or simulated. */
import type { ComposeFile } from '../deployment-model/compose-file.ts';

export interface LocalFile {
  readonly content: string;
  readonly isTracked: boolean;
}

/** The files of the project's directory, by paths such as `./conf/a`. */
export type LocalFiles = ReadonlyMap<string, LocalFile>;

/** What the previous path of Docker's directory holds after a move. */
export type Remainder = 'copy' | 'link' | 'nothing';

export interface RunningMount {
  readonly target: string;
  readonly hostPath: string;
  /** The name of the volume, unless this is a bind mount. */
  readonly volume: string | undefined;
  readonly isWritable: boolean;
}

export interface RunningContainer {
  readonly service: string;
  readonly host: string;
  /** The ID and the time of the last start. */
  readonly run: string;
  readonly mounts: readonly RunningMount[];
  /** The contents of the files that it sees in its mounts, by their paths in the container. */
  readonly files: ReadonlyMap<string, string>;
}

export interface Result {
  /** A refusal precedes all changes, whereas a failure follows the plan. */
  readonly status: 'succeeded' | 'refused' | 'failed';
  readonly output: string;
}

export type PasteResult = 'completed' | 'found files' | 'found no source';

type Awaitable<T> = T | Promise<T>;

export interface Environment {
  /** Replaces the content of the project's directory, and what Git tracks there. */
  writeProject(file: ComposeFile, files: LocalFiles): Awaitable<void>;
  /** Copies the project's directory to a host, and runs `docker compose up` there. */
  startWithCompose(host: string): Awaitable<void>;
  /** Runs `docker compose up` for a file that has no relative paths. */
  startOtherProject(host: string, file: ComposeFile): Awaitable<void>;
  /** Creates a container with `docker run`, which has a volume of the same name, unless it exists. */
  createLender(host: string, name: string, target: string): Awaitable<void>;
  /** Runs `portolan deploy --remove-orphans`, with `--confirm-volumes` for these services. */
  deploy(confirmed: readonly string[]): Awaitable<Result>;
  /** Runs that command with `--dry-run`, and confirms nothing. */
  preview(): Awaitable<Result>;
  remove(confirmedVolumes: readonly string[]): Awaitable<Result>;
  moveDockerDirectory(host: string, remainder: Remainder): Awaitable<void>;
  runningContainers(project: string): Awaitable<readonly RunningContainer[]>;
  appendLine(host: string, path: string, line: string): Awaitable<void>;
  /** Returns the content of a file, or of the files that are directly in a directory. It is empty for a missing path. */
  read(host: string, path: string): Awaitable<string>;
  /** Renames a file or a directory of a host, if it exists. */
  rename(host: string, path: string, newPath: string): Awaitable<void>;
  /** Runs a command in the workstation's shell. It throws for any failure except that of the command's own test. */
  paste(command: string): Awaitable<PasteResult>;
}
