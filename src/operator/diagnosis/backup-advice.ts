// The ways back from a backup to a working key store.
import type { Holder, SearchResult } from '../../cluster/backups/backup-search.js';
import { formatStage, RECOVERY } from '../../core/recovery/runbook.js';
import { sh, type Word } from '../../core/text/shell-words.js';
import type { Remedy } from '../../protocol/keyspan/key-actions.js';
import { listClientSetUp, USE_KEYSPAN } from '../../protocol/review-terms.js';

interface PlacedStore {
  readonly id: string;
  readonly region: string;
}

/** KMS changes the password at each connection, so another cluster has an outdated one. */
export const formatMove = ({ id }: PlacedStore, cluster: Word): string =>
  sh`keyspan key-store connect ${id} --cluster ${cluster} --reset-password`;

/** @param placeholder names the new cluster where the commands are not pasted as one script */
export const adviseRestore = (
  store: PlacedStore,
  backup: Holder,
  placeholder?: string,
): Required<Remedy> =>
  prepareBackup(store, backup, {
    advice: 'Create a cluster from the backup, and move the store to it.',
    commands: listMoveCommands(store, backup.id, placeholder),
  });

/** The runbook calls AWS's tools, so the first commands point those at this installation. */
export function adviseCopy(store: PlacedStore, cluster: string, backup: Word): Required<Remedy> {
  const values = { AWS_REGION: store.region, CLUSTER: cluster, BACKUP: backup, STORE: store.id };
  return {
    advice: `${RECOVERY} If your own CA signed the cluster, set CUSTOMER_CA to its file.`,
    commands: [USE_KEYSPAN, ...listClientSetUp(cluster), formatStage('recover', values)],
  };
}

export const formatUndelete = ({ id, region }: Holder): string =>
  sh`keyspan aws cloudhsmv2 restore-backup --backup-id ${id} --region ${region}`;

/** @param use what to do with the backup once it is READY, and in the store's region */
export function prepareBackup(
  store: PlacedStore,
  backup: Holder,
  use: Required<Remedy>,
): Required<Remedy> {
  const { id, region, deleteAt, isReady } = backup;
  const first =
    deleteAt === undefined
      ? { advice: isReady ? [] : ['Wait until it is READY.'], commands: [] }
      : {
          advice: [`It will be deleted at ${deleteAt}, so restore it first.`],
          commands: [formatUndelete(backup)],
        };
  const then =
    region === store.region
      ? use
      : {
          advice: `Copy the backup from ${region}, and look again.`,
          commands: [
            sh`keyspan aws cloudhsmv2 copy-backup-to-region --backup-id ${id} --region ${region}
              --destination-region ${store.region}`,
            sh`keyspan key-store show ${store.id}`,
          ],
        };
  return {
    advice: [...first.advice, then.advice].join(' '),
    commands: [...first.commands, ...then.commands],
  };
}

function listMoveCommands(store: PlacedStore, backup: string, placeholder?: string): string[] {
  const create = sh`keyspan cluster create --from-backup ${backup}`;
  if (placeholder) return [create, formatMove(store, placeholder)];
  return [`RESTORED=$(${create})`, formatMove(store, { quoted: '"$RESTORED"' })];
}

/** Among backups that are equally good, one in the store's region needs the fewest steps. */
export const preferRegion = ({ holders }: SearchResult, { region }: PlacedStore): Holder[] =>
  holders.toSorted((a, b) => Number(b.region === region) - Number(a.region === region));
