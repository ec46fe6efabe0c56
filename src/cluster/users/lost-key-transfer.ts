// Replicates a key that the destination's ledger calls live, but that its HSMs lack.
import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import type { BackupId, HsmKeyId } from '../../core/ids.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { KeyLedger } from '../keys/key-ledger.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { Member } from '../records/member.js';
import type { KeyCopier } from '../repair/key-copier.js';

/** What this needs of the source and of the destination. */
export interface RelatedCluster {
  readonly record: ClusterRecord;
  readonly members: readonly Member[];
  readonly ledger: KeyLedger;
  readonly copier: KeyCopier;
  openBackup(id: BackupId): Promise<OpenedBackup>;
  requireWritable(): void;
  requireCurrentStore(): Promise<void>;
}

interface Transfer {
  readonly from: RelatedCluster;
  readonly to: RelatedCluster;
  readonly id: HsmKeyId;
  /** what the source has exported, with the source's record */
  readonly made: HsmResults['generate'];
  /** whether an HSM of the destination has the key with the same record */
  readonly isSameRecord: boolean;
}

const refused = (message: string): KeyspanError => new KeyspanError('KeyspanRefused', message);

export const deletedInDestination = (): KeyspanError =>
  refused('The key was deleted in the destination cluster');

/**
 * Puts the key on every active HSM of the destination, with the destination's own record.
 * @throws KeyspanError KeyspanRefused unless all of them have it afterwards
 */
export async function returnLostKey(transfer: Transfer): Promise<void> {
  const { from, to, id, made } = transfer;
  to.requireWritable();
  await to.requireCurrentStore();
  const masked = await selectCopy(transfer);
  const { state, proof } = to.ledger.get(id) ?? {};
  if (state !== 'live') throw deletedInDestination();
  if (!proof || !equalConstantTime(proof, made.proof)) {
    throw refused('The key differs from the one that the destination cluster has lost');
  }
  const saved = new Map([[id, { from: from.record.id, masked }]]);
  const serving = to.members.filter(({ channel }) => channel);
  if (serving.length === 0) throw new KeyspanError('VaultUnavailable');
  const holdings = await Promise.all(serving.map((member) => to.copier.recover(member, saved)));
  if (to.ledger.get(id)?.state !== 'live') throw deletedInDestination();
  const failed = holdings.filter((held) => !held.has(id)).length;
  if (failed > 0) throw refused(describeFailures(failed, serving.length));
}

export const describeFailures = (failed: number, total: number): string =>
  `Key replicate failed on ${failed} of ${total} connections`;

/**
 * The ledger has a key's record only once it has changed, and repair then applies that record to
 * any copy. Otherwise the copy itself must have the first record.
 */
async function selectCopy({ from, to, id, made, isSameRecord }: Transfer): Promise<Uint8Array> {
  // after the export, so that no exported change is missed
  await from.ledger.refresh();
  const isUnchanged = from.ledger.get(id)?.revision === 1;
  if (isSameRecord || isUnchanged || to.ledger.get(id)?.record) return made.masked;
  const backups = [to.record.sourceBackupId, from.record.sourceBackupId];
  for (const backup of backups.filter((found) => found !== null)) {
    const saved = (await to.openBackup(backup).catch(() => undefined))?.keys.get(id);
    if (saved?.entry.revision === 1) return saved.masked;
  }
  throw refused(
    "The key's attributes or shares were changed in the source cluster, and the destination " +
      'has lost its own. Restore a backup of the destination, and replicate the key from there',
  );
}
