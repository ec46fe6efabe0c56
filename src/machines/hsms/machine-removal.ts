import { findBestBackup } from '../../cluster/backups/best-backup.js';
import type { BackupRequests } from '../../cluster/control-plane/backup-requests.js';
import { isActivated } from '../../cluster/records/cluster-states.js';
import type { Member } from '../../cluster/records/member.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { BackupId, HsmKeyId } from '../../core/ids.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { PlacementOptions } from './placement.js';

/** A cluster whose HSMs are all on the machine, and what its latest backup lacks. */
interface Stranded {
  readonly cluster: RunningCluster;
  readonly backup: BackupId | null;
  readonly lost: readonly HsmKeyId[];
}

/**
 * Removes a machine that is down, with its HSMs. A cluster that has no others falls back to its
 * latest backup, as it does on AWS.
 * @param force gives up the keys that are not in that backup
 * @throws KeyspanError KeyspanUsage; KeyspanRefused if it runs, or has the only copy of something
 */
export async function removeMachine(
  { name, force }: { readonly name: string; readonly force: boolean },
  { term, roster, clusters, backups }: PlacementOptions & { readonly backups: BackupRequests },
): Promise<void> {
  const id = roster.machines.find((one) => one.name === name)?.id;
  if (id === undefined) throw new KeyspanError('KeyspanUsage', `There is no machine ${name}.`);
  if (roster.presence(id)) {
    const message = `Machine ${name} is running. Stop it first, with keyspan down on that machine.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const isHosted = ({ supervisor }: Member): boolean => supervisor.machine === id;
  const isStranded = ({ record, members }: RunningCluster): boolean =>
    isActivated(record) && members.length > 0 && members.every(isHosted);
  const alone = clusters.all.filter((one) => one !== clusters.own && isStranded(one));
  const stranded = await Promise.all(alone.map((one) => findLosses(one, backups)));
  if (!force) for (const one of stranded) requireNoLoss(name, one);
  for (const cluster of clusters.all) {
    if (stranded.some((one) => one.cluster === cluster)) continue;
    await removeHsms(name, cluster, cluster.members.filter(isHosted));
  }
  for (const { cluster, backup, lost } of stranded) {
    for (const key of lost) await term.store.commit(cluster.ledger.tombstone(key));
    await cluster.membership.abandonAll(backup);
  }
  const revision = await term.store.commit({
    compares: [{ key: KEYSPACE.machinePresence(id), modRevision: null }],
    writes: [{ op: 'delete', key: KEYSPACE.machineRecord(id) }],
  });
  await roster.waitFor(revision);
  for (const cluster of clusters.all) await cluster.membership.finishRemovals();
}

async function findLosses(cluster: RunningCluster, backups: BackupRequests): Promise<Stranded> {
  const { id, record, ledger } = cluster;
  const backup = record.restoreFrom ?? (await findBestBackup(id, ledger.all(), backups)) ?? null;
  const saved = backup === null ? undefined : await backups.readKeys(backup);
  const lost = [...ledger.all()].filter(([key, { state }]) => state === 'live' && !saved?.has(key));
  return { cluster, backup, lost: lost.map(([key]) => key) };
}

function requireNoLoss(name: string, { cluster, lost }: Stranded): void {
  if (lost.length === 0) return;
  const message =
    `Machine ${name} has all HSMs of ${cluster.id}, and ${lost.length} of its keys are not in ` +
    'its latest backup. Use --force to give those keys up.';
  throw new KeyspanError('KeyspanRefused', message);
}

async function removeHsms(name: string, cluster: RunningCluster, hsms: Member[]): Promise<void> {
  for (const { id } of hsms) {
    await cluster.membership.remove(id, hsms).catch((cause: unknown) => {
      if (!isKeyspanError(cause, 'KeyspanRefused')) throw cause;
      const why = `because ${cluster.id} still needs ${id}. ${cause.message}`;
      throw new KeyspanError('KeyspanRefused', `Machine ${name} cannot be removed, ${why}`);
    });
  }
}
