import { KeyspanError } from '../../core/errors.js';
import type { AdminHandlers } from '../../front/operator/admin.js';
import type { KmsMemory } from '../../kms/kms.js';
import {
  InstallationSnapshots,
  type InstallationSnapshotsOptions,
} from './installation-snapshots.js';

interface Parts extends Omit<InstallationSnapshotsOptions, 'kms'> {
  /** undefined until the daemon is ready */
  readonly kms: () => { readonly memory: KmsMemory } | undefined;
  /** functions that the daemon calls when it stops */
  readonly cleanup: (() => PromiseLike<void> | void)[];
}

export type SnapshotHandlers = Pick<
  AdminHandlers,
  'SnapshotTake' | 'SnapshotList' | 'SnapshotRestore' | 'SnapshotDelete'
>;

/** The admin handlers for snapshots. Nothing is set up until the first one is used. */
export function snapshotHandlers({ kms, cleanup, ...parts }: Parts): SnapshotHandlers {
  let opened: InstallationSnapshots | undefined;
  const snapshots = (): InstallationSnapshots => {
    if (opened) return opened;
    const memory = kms()?.memory;
    if (!memory) throw new KeyspanError('KeyspanRefused', 'The installation is still starting.');
    const made = new InstallationSnapshots({ ...parts, kms: memory });
    cleanup.push(() => made[Symbol.asyncDispose]());
    opened = made;
    return made;
  };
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
