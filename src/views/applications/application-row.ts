/** The row of one container of an application. `portolan app ps` fills it from Docker, and the web UI from the hosts' reports. */
import type { DeployedContainer } from '../../base/model/index.ts';
import { count } from '../format.ts';

/** This is also the JSON of `app ps`. */
export interface ApplicationRow {
  readonly service: string;
  readonly host: string | null;
  readonly container: string | null;
  readonly image: string;
  readonly imageId: string | null;
  /** Docker's state, or one of `healthy`, `starting`, `unhealthy`, `drained`, `maintenance`, `completed`, `missing` and `unknown`. */
  readonly state: string;
  readonly startedAt: string | null;
  readonly notes: readonly string[];
}

export function applicationRowOf(
  host: string,
  container: Pick<
    DeployedContainer,
    'name' | 'service' | 'image' | 'imageId' | 'state' | 'startedMs' | 'exitCode' | 'restarts'
  >,
  notes: readonly (string | false)[],
): ApplicationRow {
  const { name, service, image, imageId, state, startedMs, exitCode, restarts } = container;
  const allNotes = [exitCode !== 0 && `exit code ${exitCode}`, restarts > 0 && count(restarts, 'restart'), ...notes];
  return {
    service,
    host,
    container: name,
    image,
    imageId,
    state,
    startedAt: startedMs > 0 ? new Date(startedMs).toISOString() : null,
    notes: allNotes.filter((note) => note !== false),
  };
}

export function describeImage({ image, imageId }: Pick<ApplicationRow, 'image' | 'imageId'>): string {
  if (imageId === null) return image;
  return image.startsWith('sha256:') ? imageId : `${image} (${imageId})`;
}
