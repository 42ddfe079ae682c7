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

export interface RunningContainer {
  readonly service: string;
  readonly host: string;
  readonly mounts: readonly { readonly target: string; readonly hostPath: string; readonly isWritable: boolean }[];
  /** The contents of the files that it sees in its mounts, by their paths in the container. */
  readonly files: ReadonlyMap<string, string>;
}

export interface Result {
  /** A refusal precedes all changes, whereas a failure follows the plan. */
  readonly status: 'succeeded' | 'refused' | 'failed';
  readonly output: string;
}

type Awaitable<T> = T | Promise<T>;

export interface Environment {
  /** Replaces the content of the project's directory, and what Git tracks there. */
  writeProject(file: ComposeFile, files: LocalFiles): Awaitable<void>;
  /** Copies the project's directory to a host, and runs `docker compose up` there. */
  startWithCompose(host: string): Awaitable<void>;
  /** Runs `portolan deploy --remove-orphans`, with `--confirm-volumes` for these services. */
  deploy(confirmed: readonly string[]): Awaitable<Result>;
  remove(): Awaitable<Result>;
  moveDockerDirectory(host: string, remainder: Remainder): Awaitable<void>;
  runningContainers(): Awaitable<readonly RunningContainer[]>;
  appendLine(host: string, path: string, line: string): Awaitable<void>;
  /** Runs commands in the workstation's shell. A simulation has no shell. */
  paste?(commands: string): Promise<void>;
}
