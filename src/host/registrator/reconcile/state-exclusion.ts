/** Recognizes the checks with which a container's state keeps a service out of DNS. */
import {
  type HealthCheck,
  type NodeService,
  portWaitOf,
  readServiceMeta,
  restoredCheckPrefix,
} from '../../../base/model/index.ts';
import { managedCheckId } from '../mapping/checks/checks.ts';
import { isStateCheckId } from './state-check.ts';

/** The default start of the tags from which Fabio builds its routes. Other prefixes often contain it. */
const fabioTagPrefix = 'urlprefix-';

/**
 * Returns whether the state of the service's container allows no requests. A failing check from a label or from the
 * API does not count, because a proxy's own setting decides how it combines such checks.
 * @param checks The service's own checks.
 */
export function isExcludedByContainerState(service: NodeService, checks: Iterable<HealthCheck>): boolean {
  if (readServiceMeta(service.Meta).container === undefined) return false;
  return [...checks].some((check) => check.Status === 'critical' && reportsContainerState(service, check));
}

function reportsContainerState({ ID: id, Tags: tags }: NodeService, check: HealthCheck): boolean {
  const { CheckID, Type } = check;
  const portWait = portWaitOf(check);
  // An unused port is permanent and no failure, so it causes lasting warnings only where they prevent a route.
  if (portWait === 'unused') return tags?.some((tag) => tag.includes(fabioTagPrefix)) === true;
  return (
    portWait !== undefined ||
    isStateCheckId(CheckID, id) ||
    CheckID === managedCheckId.health(id) ||
    CheckID === restoredCheckPrefix + id ||
    // An alias has no state check, and follows its main service instead.
    (Type === 'alias' && CheckID === `service:${id}`)
  );
}
