/** Loads the parts of a release's agent and CLI that decide whether a container is ready. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { DeployedContainers } from '../../../../src/agent/deployed/deployed-containers.ts';
import type { ProcessLimits } from '../../../../src/agent/deployed/process-limits.ts';
import type { ContainerRecorder } from '../../../../src/agent/deployed/container-recorder.ts';
import type { AgentClient } from '../../../../src/api-client/index.ts';
import type { Clock, Logger } from '../../../../src/base/interfaces/index.ts';
import type { Command } from '../../../../src/cli/command.ts';
import type { createRegistrator, registratorOptions } from '../../../../src/host/registrator/index.ts';
import type { SystemClock } from '../../../../src/platform/system-clock.ts';
import { loadModules } from '../modules.ts';

export interface AgentCode {
  readonly AgentClient: typeof AgentClient;
  readonly SystemClock: typeof SystemClock;
  readonly createRegistrator: typeof createRegistrator;
  readonly registratorOptions: typeof registratorOptions;
  readonly deploymentVerdict: Command;
  /** Version 0.10.0 has the next two classes instead. */
  readonly ContainerRecorder?: typeof ContainerRecorder;
  readonly ContainerExits?: new (clock: Clock, containers: object) => ContainerRecorder;
  readonly Endings?: new (files: undefined, logger: Logger) => object;
  readonly DeployedContainers: typeof DeployedContainers;
  readonly ProcessLimits: typeof ProcessLimits;
}

const files = [
  'api-client/index.ts',
  'platform/system-clock.ts',
  'host/registrator/index.ts',
  'cli/commands/deployment/verdict.ts',
  'agent/deployed/deployed-containers.ts',
  'agent/deployed/process-limits.ts',
];

const recorderFiles = ['container-recorder', 'container-exits', 'endings'].map((name) => `agent/deployed/${name}.ts`);

export const loadAgentCode = (sources: string): Promise<AgentCode> =>
  loadModules(sources, [...files, ...recorderFiles.filter((file) => existsSync(join(sources, file)))]);
