/** Creates a model of a host without interfaces, networks or engines, unless the options add them. */
import { HostModel } from '../../../src/host/host-model/index.ts';
import { nullProblems } from '../problems.ts';

type Options = ConstructorParameters<typeof HostModel>[0];

export function hostModelOf(options: Pick<Options, 'clock'> & Partial<Options>): HostModel {
  return new HostModel({
    engines: [],
    scannedEngines: [],
    extraInterfaces: [],
    problems: nullProblems,
    interfaces: () => [],
    readNetFile: () => '',
    ...options,
  });
}
