// The operator's actions that compare a cluster's HSMs with its ledger.
import { isHsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { flag, id, list, object, optional, orElse, text, type Infer } from '../schema.js';
import type { NamedKey } from './key-actions.js';
import type { RecoveryPlan } from '../../core/recovery/recovery-rule.js';

/** The keys of one HSM, compared with the ledger. All numbers except `held` count discrepancies. */
export interface HsmCheck {
  readonly id: string;
  readonly state: string;
  /** false if the HSM is not in service, so its keys are unknown */
  readonly answered: boolean;
  readonly held: number;
  readonly missing: number;
  /** copies that failed their integrity check; a repair replaces them */
  readonly damaged: number;
  /**
   * copies whose record is older than the committed one; they are not used until a repair replaces
   * them
   */
  readonly superseded: number;
  /** copies whose record is newer than the committed one; a repair makes it the valid record */
  readonly ahead: number;
  /** copies whose proof or record differs from the committed one; kept, but never used */
  readonly conflicting: number;
  /** copies that are not in the ledger; kept, but never used */
  readonly unknown: number;
  /** copies that the ledger says must be deleted */
  readonly toDiscard: number;
  /** ids of unknown keys, as many as fit into a response */
  readonly unknownKeys: readonly string[];
  /** damaged files of its token, and lost users; absent if there are none */
  readonly tokenDamage?: readonly string[];
}

/** A backup that has a lost key. */
export interface HoldingBackup {
  readonly id: string;
  /** present if it is PENDING_DELETION; ISO 8601, UTC, by the simulated clock */
  readonly deleteAt?: string;
}

/** Names a backup in a sentence, with its deadline. */
export const nameBackup = ({ id, deleteAt }: HoldingBackup): string =>
  deleteAt === undefined ? id : `${id} (which will be deleted at ${deleteAt})`;

/** A live key of which no HSM has a copy. */
export interface LostKey {
  readonly key: string;
  /** `token` is the file with a token's label and PINs, and `key` any other key or object */
  readonly kind: 'kms-material' | 'token' | 'token-object' | 'key';
  readonly token?: { readonly serial: string; readonly label: string };
  /** for a `token`: the number of its objects, whether intact or lost */
  readonly objects?: number;
  /** the KMS keys whose material it is */
  readonly kmsKeys?: readonly NamedKey[];
  /** set if those keys have a newer version, so that this one can be given up alone */
  readonly isOldVersion?: true;
  /** the ARNs of those keys that are scheduled for deletion, if any are */
  readonly pendingDeletion?: readonly string[];
  /** of a `key`, once it has been recovered */
  readonly owner?: string;
  readonly label?: string;
  /** the best of the cluster's backups that have it */
  readonly backup?: HoldingBackup;
  /** if no backup has it: the folder of an old token that does */
  readonly folder?: string;
  /** if no backup has a token or an object as it was last: the newest with an earlier version */
  readonly earlierIn?: HoldingBackup;
}

/** A live key whose owner no longer exists. A new crypto-user of that name would own it. */
export interface OwnerlessKey {
  readonly key: string;
  readonly reference: string;
  readonly label: string;
  readonly owner: string;
}

export interface Recovery {
  readonly cluster: string;
  readonly recovered: readonly LostKey[];
  /** what is still lost */
  readonly lost: readonly LostKey[];
  /** the backups that were needed, but are damaged */
  readonly unreadable: readonly string[];
  /** HSMs that are not in service, and may have what is still lost */
  readonly unasked: readonly string[];
  /** HSMs with damaged files, which may hide a loss until they restart */
  readonly damagedHsms: readonly string[];
  /** the next step; absent if nothing is lost */
  readonly plan?: RecoveryPlan;
}

/** Files of S3 objects that the database does not list. */
export interface UnknownObjectFiles {
  readonly count: number;
  readonly directory: string;
  /** set if this home is a copy whose original may still use the directory; the files then stay */
  readonly isShared?: true;
  /** the original's path, if it is no longer there. Only then can `count` be 0 */
  readonly missingOwner?: string;
}

export interface ClusterCheck {
  /** they do not affect `clean` */
  readonly unknownObjectFiles?: UnknownObjectFiles;
  /** whether the HSMs that responded need no repair */
  readonly clean: boolean;
  readonly live: number;
  /** creations that are neither committed nor abandoned */
  readonly intents: number;
  /** deleted keys, of which copies may remain */
  readonly destroyed: number;
  /** live keys on fewer HSMs than the key-availability rule requires */
  readonly underReplicated: number;
  /** live keys on none of the HSMs that responded */
  readonly lost: number;
  /** the first of the keys that are lost, if there are any and every HSM responded */
  readonly lostKeys?: readonly LostKey[];
  /** the next step; absent if `lost` is 0 */
  readonly plan?: RecoveryPlan;
  /** the first of the keys without an owner, if there are any. They do not affect `clean` */
  readonly ownerlessKeys?: readonly OwnerlessKey[];
  readonly hsms: readonly HsmCheck[];
}

/** The copies that the operator discarded. */
export interface DiscardedCopies {
  readonly discarded: readonly { readonly hsm: string; readonly key: string }[];
  /** HSMs that are not in service and may still have copies */
  readonly unasked: readonly string[];
  readonly unknownObjectFiles?: UnknownObjectFiles;
}

/** a cluster's id; if absent, the default cluster */
const cluster = optional(text({ max: 64 }));

/** The absolute path of an exported backup, and the passphrases to try on it. */
export const exportedBackup = object({
  path: text({ max: 4_096 }),
  passphrases: list(text({ max: LIMITS.backup_passphrase_max_chars }), { min: 1, max: 2 }),
});
export type ExportedBackup = Infer<typeof exportedBackup>;

export const REPAIR_ACTIONS = {
  ClusterCheck: action(object({ cluster, repair: orElse(flag, false) }), returns<ClusterCheck>()),
  /** the clusters that have a repair, a change of HSMs or an automatic backup ahead */
  PendingWork: action(object({}), returns<{ readonly clusters: readonly string[] }>()),
  /** without `keys`: all copies that are not in the ledger */
  ClusterDiscardUnknown: action(
    object({
      cluster,
      keys: optional(list(id(isHsmKeyId), { min: 1, max: LIMITS.discard_keys_max })),
      /** first makes this home the owner of an s3Directory whose owner is gone */
      claimS3Directory: optional(flag),
    }),
    returns<DiscardedCopies>(),
  ),
  /** without `backup`: from as many of the cluster's backups as it takes */
  ClusterRecoverLost: action(
    object({ cluster, backup: optional(text({ max: 64 })), earlierVersions: optional(flag) }),
    returns<Recovery>(),
  ),
  /** does in a running daemon what `up --recover` does during a start */
  ClusterRecoverHsms: action(
    object({ backupFile: optional(exportedBackup) }),
    returns<{ readonly messages: readonly string[] }>(),
  ),
  /** with `keyVersion`: only that old version of a KMS key */
  ClusterDiscardLost: action(
    object({ cluster, keyVersion: optional(id(isHsmKeyId)) }),
    returns<{ readonly discarded: readonly LostKey[] }>(),
  ),
};
