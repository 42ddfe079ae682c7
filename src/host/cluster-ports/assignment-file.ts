/**
 * Stores the assignments of cluster ports in the data directory, as `{"ports": [[56012, "DIGEST"], ...]}`. The port
 * that has been free for the longest time is first.
 */
import type { FileStore, Logger } from '../../base/interfaces/index.ts';
import { fieldsOf, StateFile } from '../../base/lib/index.ts';
import type { Assignment } from './port-assignments.ts';

export function assignmentFile(files: FileStore | undefined, logger: Logger): StateFile<readonly Assignment[]> {
  return new StateFile({
    files,
    logger,
    path: 'cluster-ports.json',
    consequence: 'registered services keep their cluster ports',
    decode: (document) => {
      const ports = fieldsOf(document)?.['ports'];
      return Array.isArray(ports) && ports.every(isAssignment) ? ports : undefined;
    },
  });
}

function isAssignment(value: unknown): value is Assignment {
  return Array.isArray(value) && Number.isInteger(value[0]) && typeof value[1] === 'string';
}
