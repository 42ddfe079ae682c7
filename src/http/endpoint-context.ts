import type { Clock, Logger, Random } from '../interfaces/index.ts';
/** The dependencies of the endpoints. Each endpoint group is a function of this object. */
import type { CachedCaller, NamedCaller } from '../model/index.ts';
import type { AgentDoor } from './agent-api.ts';
import type { HttpOptions } from './options.ts';

export interface Api {
  readonly caller: NamedCaller;
  /** The agent cache, for reads with `?cached`. */
  readonly cache: CachedCaller;
  readonly agent: AgentDoor;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Returns the current options, which a reload replaces. */
  readonly options: () => HttpOptions;
}
