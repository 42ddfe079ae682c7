/** Removes the stale services that gliderlabs/registrator registered on this host. */
import type { Logger } from '../../../base/interfaces/index.ts';
import { messageOf } from '../../../base/lib/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { type DesiredService, mayHaveHadName } from '../mapping/definition/desired-service.ts';
import type { BackendWriter } from './backend-writer.ts';
import { leftoverContainer, ownershipOf, parseDefaultId } from '../mapping/ownership-metadata.ts';

interface LeftoverDeps {
  readonly writer: BackendWriter;
  readonly hostname: string;
  readonly engineIds: ReadonlySet<string>;
  readonly logger: Logger;
  readonly isClaimed: (serviceId: string) => boolean;
  readonly servicesOf: (containerId: string) => readonly DesiredService[];
}

/**
 * Implements `-cleanup`. It removes two kinds of services that no container claims:
 * - services that gliderlabs/registrator registered under this host name
 * - duplicates of a container's service that were registered under another host name
 */
export async function removeLeftovers(deps: LeftoverDeps): Promise<void> {
  const { writer, hostname, logger } = deps;
  for (const service of writer.cache.all()) {
    if (ownershipOf(service) !== undefined || deps.isClaimed(service.id)) continue;
    const container = leftoverContainer(service.id, hostname) ?? duplicatedContainer(service, deps);
    if (container === undefined) continue;
    try {
      if (!(await writer.deregister(service.id, undefined))) continue;
      logger.info('removed a stale service of gliderlabs/registrator', { service: service.id, container });
    } catch (error) {
      logger.warn('failed to remove a stale service', { service: service.id, error: messageOf(error) });
      return;
    }
  }
}

/**
 * If this service duplicates one of this engine's services, returns the container name from its ID. A duplicate has the
 * same address and port, the same name or that of the image, and its ID differs only in the host name.
 */
function duplicatedContainer(
  { id, name, address, port }: RegisteredService,
  { writer, hostname, engineIds, servicesOf }: LeftoverDeps,
): string | undefined {
  const parsed = parseDefaultId(id);
  if (parsed === undefined) return undefined;
  const own = writer.cache.get(`${hostname}${id.slice(parsed.host.length)}`);
  const owner = own && ownershipOf(own);
  if (own === undefined || owner === undefined || !engineIds.has(owner.engine)) return undefined;
  const hasName =
    own.name === name || servicesOf(owner.container).some((each) => each.id === own.id && mayHaveHadName(each, name));
  return hasName && own.address === address && own.port === port ? parsed.container : undefined;
}
