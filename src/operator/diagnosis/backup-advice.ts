// AWS's way back from a backup to a working key store.
import type { Holder, SearchResult } from '../../cluster/backups/backup-search.js';
import { sh, type Word } from '../../core/text/shell-words.js';
import type { Remedy } from '../../protocol/keyspan/key-actions.js';

interface PlacedStore {
  readonly id: string;
  readonly region: string;
}

/** KMS changes the password at each connection, so another cluster has an outdated one. */
export const formatMove = ({ id }: PlacedStore, cluster: Word): string =>
  sh`keyspan key-store connect ${id} --cluster ${cluster} --reset-password`;

/** @param placeholder names the new cluster where the commands are not pasted as one script */
export function adviseRestore(
  store: PlacedStore,
  backup: Holder,
  placeholder?: string,
): Required<Remedy> {
  const { id, region, deleteAt, isReady } = backup;
  const undelete = sh`keyspan aws cloudhsmv2 restore-backup --backup-id ${id} --region ${region}`;
  const first =
    deleteAt === undefined
      ? { advice: isReady ? [] : ['Wait until it is READY.'], commands: [] }
      : {
          advice: [`It will be deleted at ${deleteAt}, so restore it first.`],
          commands: [undelete],
        };
  const then =
    region === store.region
      ? {
          advice: 'Create a cluster from the backup, and move the store to it.',
          commands: listMoveCommands(store, id, placeholder),
        }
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
