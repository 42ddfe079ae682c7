/** Ends a stop or a restart loop that the registrator has inferred, if the backend holds evidence against it. */
import type { RegisteredService } from '../backend-interface.ts';
import type { DesiredService } from '../mapping/desired-service.ts';
import { isStateCheckId } from '../state-check.ts';
import type { ContainerRecord } from './container-record.ts';

/** The maximum number of services that are read for one container. The review runs every second. */
const reviewedServicesMax = 16;

/** @param lookUp Reads one of the container's services from the backend. */
export async function reviewInferredState(
  record: ContainerRecord,
  lookUp: (serviceId: string) => Promise<RegisteredService | undefined>,
): Promise<void> {
  const { inferred, inspect, lifecycle } = record;
  record.inferred = undefined;
  if (inferred === undefined || inspect?.State?.Status !== 'running') return;
  // The checks describe the run for which they were last written.
  if (inspect.State.StartedAt !== record.writtenRun) return;
  const evidence: boolean[] = [];
  for (const service of inferred.services.slice(0, reviewedServicesMax)) {
    const registered = await lookUp(service.id);
    if (registered === undefined) continue;
    if (![...registered.checks.keys()].some((id) => isStateCheckId(id, service.id))) {
      // An operator has deregistered the state check.
      lifecycle.signals.clear();
      return lifecycle.markRunStable();
    }
    evidence.push(...probeResults(service, registered));
  }
  if (inspect.State.Health?.Status === 'healthy') evidence.push(true);
  if (inferred.kind === 'restart loop' && evidence.length > 0 && evidence.every(Boolean)) lifecycle.markRunStable();
}

/** Returns for each check that tests the service whether it passes. A status from a label is not a test result. */
function probeResults({ definition, managed }: DesiredService, { checks }: RegisteredService): boolean[] {
  return (definition.checks ?? [])
    .filter(({ id, status }) => status !== 'passing' && !managed.some(({ checkId }) => checkId === id))
    .map(({ id }) => checks.get(id!)?.status === 'passing');
}
