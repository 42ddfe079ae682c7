/** The dependencies of the endpoints. Each endpoint group is a function of this object. */
import type { Clock, Logger, Random } from '../base/interfaces/index.ts';
import type { CachedCaller, NamedCaller } from '../base/model/index.ts';
import type { AgentApi } from './agent-api.ts';
import type { HttpOptions } from './options.ts';

export interface EndpointContext {
  readonly caller: NamedCaller;
  /** The agent cache, for reads with `?cached`. */
  readonly cache: CachedCaller;
  readonly agent: AgentApi;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Returns the current options, which a reload replaces. */
  readonly options: () => HttpOptions;
}
