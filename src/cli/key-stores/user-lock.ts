import { printable } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import type { Remedy } from '../../protocol/keyspan/key-actions.js';
import { findRepair } from '../../protocol/keyspan/key-stores.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { formatRemedy } from '../kms/trouble-text.js';

export interface UserLock extends Remedy {
  readonly reason: string;
}

/** @returns undefined unless `kmsuser` is locked on the cluster and nothing else says so */
export function findUserLock(
  status: InstallationStatus,
  id: string | undefined,
): UserLock | undefined {
  const cluster = [status.cluster ?? [], status.clusters].flat().find((shown) => shown.id === id);
  if (!cluster?.hsms.some(({ kmsUserLocked }) => kmsUserLocked)) return undefined;
  const store = status.keyStores?.find((summary) => summary.cluster === id);
  const isRefused = status.keyTroubles?.some(
    (trouble) => trouble.cluster === id && trouble.cause === 'login-refused',
  );
  if (isRefused || store?.error === 'USER_LOCKED_OUT') return undefined;
  const reason =
    `kmsuser is locked on ${cluster.id}, so KMS cannot log in there again. ` +
    'Keys that still work will fail after a restart or a reconnection.';
  const repair = store && findRepair({ ...store, error: 'USER_LOCKED_OUT' });
  if (repair) return { reason, advice: repair.text, commands: repair.commands };
  return { reason, commands: [sh`keyspan user list --cluster ${cluster.id}`] };
}

export const formatUserLock = (lock: UserLock | undefined): string[] =>
  lock ? ['', printable(lock.reason), ...formatRemedy(lock)] : [];
