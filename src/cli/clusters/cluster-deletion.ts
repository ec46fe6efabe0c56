import { KeyspanError } from '../../core/errors.js';
import { sh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { BackupStatus } from '../../protocol/keyspan/backup-actions.js';
import { deleteWithHsms } from '../../protocol/setup/cluster-steps.js';
import { callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';
import { EXIT, note } from '../../terminal/output.js';
import { confirm } from '../../terminal/prompt.js';
import { explainInterrupt } from '../../terminal/interrupt.js';
import { AwsSteps } from './aws-steps.js';
import { findCluster, isForKms } from '../../installation/cluster-selection.js';
import { findNamedCluster, type NamedClusterOptions } from './named-cluster.js';
import { Turns } from '../turns.js';
import { addHome } from '../../terminal/advised-home.js';

export async function deleteCluster(
  options: NamedClusterOptions & { readonly yes?: boolean },
): Promise<number> {
  const id = findNamedCluster(options);
  if (id === undefined) {
    const error = new KeyspanError('KeyspanUsage', 'Give the id of the cluster to delete.');
    throw withHint(error, '`keyspan cluster list` shows the clusters.');
  }
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  const cluster = findCluster(status, id);
  // the API would refuse only the last HSM, after the others are gone
  if (isForKms(status, id)) {
    const error = new KeyspanError('KeyspanRefused', `KMS keeps its keys in ${id}.`);
    const hint =
      '`keyspan down` stops the cluster, and keeps its keys. ' +
      '`keyspan down --delete` deletes the whole installation, with every key and backup.';
    throw withHint(error, hint);
  }
  const store = status.keyStores?.find((one) => one.cluster === id);
  const loss = store ? line` The keys of the key store ${store.name} will be unusable.` : '';
  const question = `Delete ${id} and its HSMs?${loss}`;
  if (!options.yes && !(await confirm(question))) {
    note('Nothing was changed.');
    return EXIT.failed;
  }
  // the turn hides it from `key-store create`. Waiting would leave no way to end a stuck creation
  await using turns = new Turns(options);
  await turns.takeIfFree('cluster', id);
  const steps = new AwsSteps(options, status, cluster);
  const finish = sh`keyspan cluster delete ${id}`;
  using _ = explainInterrupt(`To finish the deletion, run: ${addHome(finish)}`);
  await deleteWithHsms(steps, id);
  const { backups } = await callOperator(home, 'BackupList');
  const backup = findFinalBackup(id, backups)?.id;
  const restore = backup && sh`keyspan cluster create --from-backup ${backup}`;
  const undo = restore ? `\nTo restore it, run: ${addHome(restore)}` : '';
  const code = steps.finish({ id, backup }, `Deleted ${id}.${undo}`);
  if (store && !options.json) {
    const move = sh`keyspan key-store connect ${store.id} --cluster RESTORED_CLUSTER`;
    note(
      line`The keys of the key store ${store.name} are unusable until you run: ${addHome(move)}`,
    );
  }
  return code;
}

/**
 * Prefers the last backup that was taken here. An import with a later date may be from a copied
 * home, and lack this one's users and keys.
 * @param backups oldest first
 */
export function findFinalBackup(
  cluster: string,
  backups: readonly BackupStatus[],
): BackupStatus | undefined {
  const kept = backups.filter(
    (backup) => backup.cluster === cluster && !backup.state.includes('DELET'),
  );
  return kept.findLast(({ copied }) => copied === undefined) ?? kept.at(-1);
}
