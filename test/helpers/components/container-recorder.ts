import { ContainerRecorder } from '../../../src/agent/deployed/container-recorder.ts';
import type { Clock } from '../../../src/base/interfaces/index.ts';
import { silentLogger } from './registrator.ts';

type Options = ConstructorParameters<typeof ContainerRecorder>[0];

/** The options of a recorder without a data directory, registrators or services. */
export const recorderOptions = (clock: Clock, options: Partial<Options> = {}): Options => ({
  clock,
  logger: silentLogger,
  files: undefined,
  labelNamespace: 'portolan',
  registrators: () => [],
  services: () => [],
  ...options,
});

export const createRecorder = (clock: Clock, options?: Partial<Options>): ContainerRecorder =>
  new ContainerRecorder(recorderOptions(clock, options));
