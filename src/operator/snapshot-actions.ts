import type { AdminResults } from '../protocol/keyspan/admin.js';
import type { AdminHandlers } from './admin.js';

export type SnapshotAction = 'SnapshotTake' | 'SnapshotList' | 'SnapshotRestore' | 'SnapshotDelete';

interface Snapshots {
  take(): Promise<AdminResults['SnapshotTake']>;
  list(): AdminResults['SnapshotList']['snapshots'];
  restore(id: string): Promise<AdminResults['SnapshotRestore']>;
  delete(id: string): void;
}

/** The operator's actions on snapshots. */
export function snapshotHandlers(snapshots: () => Snapshots): Pick<AdminHandlers, SnapshotAction> {
  return {
    SnapshotTake: () => snapshots().take(),
    SnapshotList: async () => ({ snapshots: snapshots().list() }),
    SnapshotRestore: ({ id }) => snapshots().restore(id),
    SnapshotDelete: async ({ id }) => {
      snapshots().delete(id);
      return { id };
    },
  };
}
