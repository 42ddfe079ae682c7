/** All routes that the fuzzer writes to. */
import { aclRoutes } from './acl-routes.ts';
import { agentRoutes } from './agent-routes.ts';
import type { Route } from './input.ts';
import { meshRoutes } from './mesh-routes.ts';
import { operatorRoutes } from './operator-routes.ts';
import { storeRoutes } from './store-routes.ts';

export const routes: readonly Route[] = [
  ...agentRoutes,
  ...storeRoutes,
  ...meshRoutes,
  ...aclRoutes,
  ...operatorRoutes,
];
