import type { OperatorResults } from '../../protocol/keyspan/operator.js';
import type { OperatorHandlers } from '../server.js';

interface Snapshots {
  take(name?: string): Promise<OperatorResults['SnapshotTake']>;
  list(): OperatorResults['SnapshotList']['snapshots'];
  restore(id: string): Promise<OperatorResults['SnapshotRestore']>;
  delete(id: string): void;
}

/** The operator's actions on snapshots. */
export function snapshotHandlers(snapshots: () => Snapshots) {
  return {
    SnapshotTake: ({ name }) => snapshots().take(name),
    SnapshotList: async () => ({ snapshots: snapshots().list() }),
    SnapshotRestore: ({ id }) => snapshots().restore(id),
    SnapshotDelete: async ({ id }) => {
      snapshots().delete(id);
      return { id };
    },
  } satisfies Partial<OperatorHandlers>;
}
