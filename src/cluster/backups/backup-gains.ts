import type { BackupGains } from '../../protocol/keyspan/backup-actions.js';
import { diagnoseMaterial } from '../keys/key-diagnosis.js';
import type { RunningCluster } from '../running-cluster.js';
import { queryAllHsms } from '../sessions/hsm-queries.js';
import type { BackupRecord } from './backup-record.js';

/** @returns undefined if no HSM answers */
export const listUserNames = ({ members }: RunningCluster): Promise<string[] | undefined> =>
  queryAllHsms(members, 'user-list', {}).then(
    (answers) => [
      ...new Set(answers.flatMap(({ result }) => result.users.map((user) => user.username))),
    ],
    () => undefined,
  );

/** What a cluster has now, and its backup lacks. */
export async function findGains(
  cluster: RunningCluster,
  { users: saved }: BackupRecord,
  keys: ReadonlyMap<string, unknown>,
): Promise<BackupGains> {
  await cluster.ledger.refresh();
  const lacking = [...cluster.ledger.all()]
    .filter(([id, { state }]) => state === 'live' && !keys.has(id))
    .map(([id]) => id);
  const added = lacking.filter((id) => diagnoseMaterial(cluster, id) !== 'material-lost');
  const lost = lacking.length - added.length;
  const users = saved && (await listUserNames(cluster))?.filter((name) => !saved.includes(name));
  return { keys: added, users, ...(lost > 0 && { lost }) };
}
