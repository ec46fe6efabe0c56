// The operator's actions on backups.
import { REGION } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { flag, object, optional, text } from '../schema.js';
import type { LostKey } from './repair-actions.js';

export interface BackupStatus {
  readonly id: string;
  /** the cluster of the backup, possibly of another installation */
  readonly cluster: string;
  readonly account: string;
  readonly region: string;
  readonly state: string;
  /** a cluster that restores it must have this mode */
  readonly mode?: 'FIPS' | 'NON_FIPS';
  /** ISO 8601, UTC */
  readonly created: string;
  /** when it was imported, or copied from another region; absent if it was taken here */
  readonly copied?: string;
}

export interface ListedBackup extends BackupStatus {
  readonly neverExpires: boolean;
  /** when its retention period ends; absent if it is deleted, or is kept beyond that */
  readonly expires?: string;
  /** when its deletion becomes final; absent unless it is deleted */
  readonly purges?: string;
}

export interface CreatedBackup extends BackupStatus {
  /** the number of lost keys that were left out, and the first of them; absent if there are none */
  readonly lost?: number;
  readonly lostKeys?: readonly LostKey[];
}

/** What a backup's cluster has now, and the backup lacks. */
export interface BackupGains {
  /** the ids of HSM keys and other objects */
  readonly keys: readonly string[];
  /** how many keys neither the backup nor an HSM has; absent if there are none */
  readonly lost?: number;
  /** absent if that is unknown */
  readonly users?: readonly string[] | undefined;
}

interface Change<T> {
  readonly from: T;
  readonly to: T;
}

interface Anchor {
  readonly reference: string;
  readonly subject: string;
}

export interface PolicyChanges {
  readonly quorums: readonly (Change<number> & { readonly service: string })[];
  readonly addedAnchors: readonly Anchor[];
  readonly removedAnchors: readonly Anchor[];
  /** present if the enforcement of mutual TLS has changed */
  readonly enforcement?: Change<string>;
}

/** What a backup's cluster has changed since, and a restore would undo. */
export interface BackupChanges {
  readonly deletedUsers: readonly string[];
  /** the users whose password was set again, even to the same text */
  readonly passwords: readonly string[];
  /** the users whose password cannot be compared */
  readonly unknownPasswords: readonly string[];
  /** the users whose key for MFA or approvals has changed */
  readonly userKeys: readonly string[];
  /** absent if the backup is too old to have policies */
  readonly policies?: PolicyChanges | undefined;
}

export interface BackupDetails extends BackupStatus {
  /** how many keys and other objects it has, including the cluster's own key */
  readonly keys: number;
  /** absent for a backup of 0.7.0 or earlier, and for an imported one */
  readonly users?: readonly string[] | undefined;
  /** absent if its cluster is not in this installation */
  readonly gains?: BackupGains | undefined;
  /** also absent if none of the cluster's HSMs answers */
  readonly changes?: BackupChanges | undefined;
}

/** an absolute path that the daemon reads or writes */
const path = text({ max: 4_096 });
const passphrase = text({
  min: LIMITS.backup_passphrase_min_chars,
  max: LIMITS.backup_passphrase_max_chars,
});

export const BACKUP_ACTIONS = {
  /** takes a backup now; without `cluster`, of the default cluster or else the only one */
  BackupCreate: action(
    object({ cluster: optional(text({ max: 64 })), skipLost: optional(flag) }),
    returns<CreatedBackup>(),
    {
      console: 'button',
    },
  ),
  /** in the order in which they were taken. After the clock has gone back, their dates differ */
  BackupList: action(object({}), returns<{ readonly backups: readonly ListedBackup[] }>(), {
    console: 'read',
  }),
  BackupShow: action(object({ id: text({ max: 64 }) }), returns<BackupDetails>()),
  BackupExport: action(
    object({ id: text({ max: 64 }), path, passphrase }),
    returns<BackupStatus>(),
  ),
  BackupImport: action(
    object({
      path,
      passphrase,
      region: optional(text({ max: 32, pattern: REGION })),
    }),
    returns<BackupStatus>(),
  ),
};

/**
 * Lists a cluster's changes by kind, for `backup show` and the check. A list is undefined if it is
 * unknown. Baselines match the names of the kinds, so their spelling must not change.
 */
export function describeChanges(
  changes: BackupChanges | undefined,
): Record<string, readonly string[] | undefined> {
  const policies = changes?.policies;
  const isUnsure = changes?.passwords.length === 0 && changes.unknownPasswords.length > 0;
  return {
    'deleted users': changes?.deletedUsers,
    'changed passwords': isUnsure ? undefined : changes?.passwords,
    'changed MFA or quorum keys': changes?.userKeys,
    'changed quorum values': policies?.quorums.map(
      ({ service, from, to }) => `${service} from ${from} to ${to}`,
    ),
    'changed trust anchors': policies && describeAnchors(policies),
    'changed mTLS enforcement': policies && describeEnforcement(policies),
  };
}

const describeAnchors = ({ addedAnchors, removedAnchors }: PolicyChanges): string[] => [
  ...addedAnchors.map(({ reference, subject }) => `added ${reference} (${subject})`),
  ...removedAnchors.map(({ reference, subject }) => `removed ${reference} (${subject})`),
];

const describeEnforcement = ({ enforcement }: PolicyChanges): string[] =>
  enforcement ? [`from ${enforcement.from} to ${enforcement.to}`] : [];
