// The protocol between the daemon and an HSM (src/hsm/DESIGN.md, "Frames"). After a `hello` from
// each side, a request is `[id, timeoutMs, epoch, operation, session, fields]`, and a response is
// `[id, 0, result]` or `[id, 1, code, message, detail?]`. If the daemon logs at debug level, it
// adds the client's request id as a seventh element, for the HSM's log.
import type { ListedFault } from '../../core/faults/fault-rules.js';
import { LIMITS } from '../../core/limits.js';
import { faultRule } from '../fault.js';
import { data, keyId, label, masked, stamp } from './key-schemas.js';
import { cryptoFields, type CryptoResults } from './crypto-frames.js';
import { keyFields, recordChange, type KeyResults } from './key-frames.js';
import { MEMBER_FIELDS, type MemberResults } from './member-frames.js';
import { PARTITION_FIELDS, type PartitionResults } from './partition-frames.js';
import { objectFields, type ObjectResults } from './object-frames.js';
import {
  bytes,
  flag,
  int,
  list,
  object,
  oneOf,
  optional,
  text,
  type Schema,
  type Infer,
} from '../schema.js';
import {
  QUORUM_FIELDS,
  approval,
  factor,
  hsmPassword,
  type QuorumResults,
} from './quorum-frames.js';
import { MTLS_FIELDS, type MtlsResults } from './mtls-frames.js';
import { signatureFields, type SignatureResults } from './signature-frames.js';
import { passwordId, username, role } from './user-schemas.js';
import type { ReplicationResults } from './replication-frames.js';
import { vaultFields, type VaultResults, GCM_TAG_BYTES } from './vault-frames.js';

export const HSM_ROLES = ['unactivated-admin', 'admin', 'crypto-user', 'appliance-user'] as const;
export type HsmRole = (typeof HSM_ROLES)[number];

/** A frame that only announces that a request will follow. */
export const WAKE_UP = { soon: 1 } as const;
export const isWakeUp = (frame: unknown): boolean =>
  typeof frame === 'object' &&
  frame !== null &&
  (frame as { soon?: unknown }).soon === WAKE_UP.soon;

/**
 * `new`: without masking keys, before it founds or joins a cluster, or damaged until it rejoins.
 * `member`: it serves.
 */
export type HsmPhase = 'new' | 'member';

const password = text({ max: LIMITS.hsm_password_max_chars });
/** encrypted `data` */
const sealed = bytes({ min: 1, max: LIMITS.hsm_data_max_bytes + GCM_TAG_BYTES });
const aad = bytes({ max: LIMITS.hsm_data_max_bytes });
const iv = bytes({ min: 12, max: 12 });
/** an AES-256 key */
const material = bytes({ min: 32, max: 32 });
const page = {
  after: text({ min: 0, max: 32 }),
  limit: int({ min: 1, max: LIMITS.hsm_inventory_page_max }),
};
const storeSeen = object({ store: text({ max: 128 }), stamp: int({ min: 0 }) });
const randomLength = int({ min: 1, max: LIMITS.hsm_random_max_bytes });

interface Operation {
  readonly fields: Schema<unknown>;
  /** who may call it; `anyone` needs no session */
  readonly roles: readonly HsmRole[] | 'anyone';
  readonly phase: HsmPhase;
  /** whether it changes the token, in which case the HSM rejects requests with an old epoch */
  readonly mutating: boolean;
}

const operation = <T extends Schema<unknown>, Roles extends Operation['roles']>(
  fields: T,
  roles: Roles,
  options: { phase?: HsmPhase; mutating?: boolean } = {},
): {
  fields: T;
  roles: Roles;
  phase: HsmPhase;
  mutating: boolean;
} => ({
  fields,
  roles,
  phase: options.phase ?? 'member',
  mutating: options.mutating ?? false,
});

const noFields = object({});
const CU = ['crypto-user'] as const;
const AU = ['appliance-user'] as const;
const ADMIN = ['admin'] as const;
const ADMIN_OR_CU = ['admin', 'crypto-user'] as const;
const CU_OR_AU = ['appliance-user', 'crypto-user'] as const;
const ANY_ACTIVE = ['appliance-user', 'crypto-user', 'admin'] as const;
const CU_OR_ADMIN = ['crypto-user', 'admin'] as const;
const ANY_USER = HSM_ROLES;

const joining = { phase: 'new', mutating: true } as const;
const mutating = { mutating: true } as const;

/** All operations of an HSM: their fields, and who may call them. */
export const HSM_OPERATIONS = {
  // in any phase
  info: operation(noFields, 'anyone'),
  // fault injection: in any phase, if the process was started with it
  'fault-add': operation(object({ rule: faultRule }), 'anyone'),
  'fault-list': operation(noFields, 'anyone'),
  'fault-clear': operation(
    object({ test: optional(int({ min: 1 })), id: optional(int({ min: 1 })) }),
    'anyone',
  ),
  // phase `new`
  identity: operation(noFields, 'anyone', joining),
  found: operation(MEMBER_FIELDS.found, 'anyone', joining),
  'join-offer': operation(noFields, 'anyone', joining),
  join: operation(MEMBER_FIELDS.join, 'anyone', joining),
  /** like `join`, for a member whose token is damaged; it keeps its users and keys */
  rejoin: operation(MEMBER_FIELDS.rejoin, 'anyone', joining),
  handover: operation(MEMBER_FIELDS.handover, AU),
  /**
   * `repairsMounts`: damaged working directories of partitions are wiped instead of reported.
   * `listsOwnerless`: also lists the keys whose owner this HSM lacks, which reads every record
   */
  'token-check': operation(
    object({ repairsMounts: optional(flag), listsOwnerless: optional(flag) }),
    AU,
  ),
  /** the masking keys and the users, for a certified backup key */
  backup: operation(MEMBER_FIELDS.backup, AU),
  /** keys for a backup, omitting those that are absent or fail their proof */
  'backup-keys': operation(
    object({ keyIds: list(keyId, { min: 1, max: LIMITS.backup_batch_keys_max }) }),
    AU,
  ),
  // users
  login: operation(
    object({
      username,
      password,
      mfa: factor,
      /** the password was accepted before, so its refusal does not count toward the lockout */
      isRepeated: optional(flag),
      /** the login is KMS's own, which `login-list` leaves out */
      isKms: optional(flag),
    }),
    'anyone',
  ),
  /** the challenge that a user with a second factor signs to log in */
  'mfa-challenge': operation(QUORUM_FIELDS['mfa-challenge'], 'anyone'),
  logout: operation(noFields, ANY_USER),
  activate: operation(object({ password: hsmPassword }), ['unactivated-admin'], mutating),
  'user-list': operation(noFields, 'anyone'),
  /** the users who are logged in, through any daemon */
  'login-list': operation(noFields, 'anyone'),
  'user-create': operation(
    object({
      username,
      role,
      password: hsmPassword,
      passwordId,
      approval,
    }),
    ADMIN,
    mutating,
  ),
  'user-delete': operation(QUORUM_FIELDS['user-delete'], ADMIN, mutating),
  'user-change-password': operation(
    object({
      username,
      role: oneOf(...HSM_ROLES),
      password: hsmPassword,
      passwordId,
      approval,
      deregisterMfa: optional(flag),
      deregisterQuorum: optional(flag),
      /** the session that stays open instead of the caller's, which only acts for it */
      onBehalfOf: optional(int({ min: 1 })),
    }),
    ['admin', 'crypto-user', 'appliance-user'],
    mutating,
  ),
  'user-change-mfa': operation(QUORUM_FIELDS['user-change-mfa'], ADMIN_OR_CU, mutating),
  'user-change-quorum': operation(QUORUM_FIELDS['user-change-quorum'], ADMIN_OR_CU, mutating),
  /** forgets a crypto-user's failed logins, and so unlocks it. No client's action leads here */
  /** `counted` says which of the latest failures, oldest first, still count. By default none */
  'user-reset-failures': operation(
    object({ username, counted: optional(list(flag, { max: LIMITS.hsm_login_failures_max })) }),
    AU,
    mutating,
  ),
  /** copy a user to a cluster of the same family */
  'user-extract': operation(QUORUM_FIELDS['user-extract'], ADMIN),
  'user-insert': operation(QUORUM_FIELDS['user-insert'], ADMIN, mutating),
  /** all users, for HSMs that missed changes */
  'users-extract': operation(QUORUM_FIELDS['users-extract'], AU),
  'users-compare': operation(QUORUM_FIELDS['users-compare'], AU),
  'users-apply': operation(QUORUM_FIELDS['users-apply'], AU, mutating),
  /** adds the users and quorum values that the token has lost */
  'users-restore': operation(MEMBER_FIELDS.usersRestore, AU, mutating),
  // quorum authentication
  'token-create': operation(QUORUM_FIELDS['token-create'], ADMIN_OR_CU),
  'token-list': operation(noFields, 'anyone'),
  'token-delete': operation(QUORUM_FIELDS['token-delete'], ADMIN_OR_CU),
  'quorum-values': operation(noFields, 'anyone'),
  'quorum-set': operation(QUORUM_FIELDS['quorum-set'], ADMIN, mutating),
  // mutual TLS
  'mtls-policy': operation(noFields, 'anyone'),
  'mtls-register': operation(MTLS_FIELDS['mtls-register'], ADMIN, mutating),
  'mtls-deregister': operation(MTLS_FIELDS['mtls-deregister'], ADMIN, mutating),
  'mtls-enforce': operation(MTLS_FIELDS['mtls-enforce'], ADMIN, mutating),
  // keys
  generate: operation(
    object({
      keyId,
      kind: oneOf('aes-256', 'cluster-key'),
      /** for a cluster key: use P-256 instead of RSA-2048 */
      elliptic: optional(flag),
      label,
      /** the store revision to keep in the key's record */
      stamp,
    }),
    CU_OR_AU,
  ),
  /** like `generate` for an AES-256 key, but from the given key material */
  import: operation(object({ keyId, material, label, stamp }), CU),
  insert: operation(object({ masked }), ANY_ACTIVE, mutating),
  extract: operation(object({ keyId }), ANY_ACTIVE),
  /**
   * with `withhold`, the key is only hidden, for a snapshot, until an `insert` or another `discard`
   */
  discard: operation(object({ keyId, withhold: optional(flag) }), AU, mutating),
  /** makes keys unusable, without changing the token, until an `insert` or the HSM's next start */
  hide: operation(
    object({ keyIds: list(keyId, { min: 1, max: LIMITS.hide_batch_keys_max }) }),
    AU,
    mutating,
  ),
  /**
   * with `recorded`, the proofs recorded at a clean stop are used instead of verifying each copy
   */
  inventory: operation(object({ ...page, recorded: optional(flag) }), AU),
  /** authorizes a change to a key's record and authenticates the new record, without applying it */
  'record-prepare': operation(
    object({
      keyId,
      change: recordChange,
      /** the store's revision, for the changed record */
      stamp,
      approval,
    }),
    CU_OR_ADMIN,
  ),
  /** applies a committed record */
  'record-apply': operation(object({ masked }), AU, mutating),
  'record-extract': operation(object({ keyId }), AU),
  /** the keys that are shared with a name */
  'shares-find': operation(object({ username, ...page }), AU),
  /** like `record-prepare`, to drop the share of a user who does not exist */
  'record-unshare': operation(object({ masked, username, revision: int({ min: 1 }), stamp }), AU),
  /** reissues an earlier masked key with a newer revision, to restore a snapshot */
  'key-renew': operation(object({ masked, revision: int({ min: 1 }), stamp }), AU),
  /** lets the daemon count the objects of all users */
  'object-classes': operation(objectFields.objectClasses, AU),
  'cluster-key': operation(object({ keyId }), AU),
  /** writes the last entry of the audit log, before the HSM is deleted */
  leave: operation(noFields, AU),
  /** the newest state of the store that this token has seen; `note` updates it */
  'store-seen': operation(object({ note: optional(storeSeen) }), AU),
  // keys as objects with attributes
  'key-generate': operation(keyFields.keyGenerate, CU),
  'key-pair-generate': operation(keyFields.keyPairGenerate, CU),
  /** a public key; `der` is its SubjectPublicKeyInfo */
  'key-import': operation(keyFields.keyImport, CU),
  'key-unwrap': operation(keyFields.keyUnwrap, CU),
  /** turns a session key into a key of the cluster, under a new id */
  'key-keep': operation(keyFields.keyKeep, CU),
  'key-wrap': operation(keyFields.keyWrap, CU),
  /** keys that the user may see; an admin sees only their references and labels */
  'key-find': operation(keyFields.keyFind, CU_OR_ADMIN),
  /** checks whether the user may delete the key, without deleting it */
  'key-destroyable': operation(keyFields.keyDestroyable, CU),
  /** a key for a cluster of the same family; its record has revision 1 */
  'key-export': operation(keyFields.keyExport, CU_OR_ADMIN),
  /** checks whether the user may import such a key, without importing it */
  'key-acceptable': operation(keyFields.keyAcceptable, CU_OR_ADMIN),
  /** deletes a session key */
  'key-drop': operation(keyFields.keyDrop, CU),
  // PKCS #11's objects and cryptography
  'object-find': operation(objectFields.objectFind, ANY_ACTIVE),
  'object-create': operation(objectFields.objectCreate, CU),
  'object-copy': operation(objectFields.objectCopy, CU),
  'object-reveal': operation(objectFields.objectReveal, ANY_ACTIVE),
  'direct-use': operation(cryptoFields.directUse, CU),
  'p11-cipher': operation(cryptoFields.p11Cipher, ANY_ACTIVE),
  sign: operation(signatureFields.sign, CU),
  verify: operation(signatureFields.verify, ANY_ACTIVE),
  'p11-derive': operation(cryptoFields.p11Derive, CU),
  digest: operation(cryptoFields.digest, ANY_ACTIVE),
  'stream-open': operation(cryptoFields.streamOpen, ANY_ACTIVE),
  'stream-update': operation(cryptoFields.streamUpdate, ANY_ACTIVE),
  'stream-final': operation(cryptoFields.streamFinal, ANY_ACTIVE),
  'stream-close': operation(cryptoFields.streamClose, ANY_ACTIVE),
  // partitions: the tokens of the `softhsm` profile
  'partition-mechanisms': operation(noFields, AU),
  /** unpacks a partition's files into a working directory; without files, for a new token */
  'partition-open': operation(PARTITION_FIELDS.open, AU),
  /** writes and removes files in a working directory, after a change on another machine */
  'partition-update': operation(PARTITION_FIELDS.update, AU),
  'partition-close': operation(PARTITION_FIELDS.mount, AU),
  'partition-init': operation(PARTITION_FIELDS.init, AU),
  /** returns a file of the working directory, masked, for `insert` */
  'partition-seal': operation(PARTITION_FIELDS.seal, AU),
  /** starts an instance of SoftHSM2 for one application */
  'partition-attach': operation(PARTITION_FIELDS.mount, AU),
  'partition-detach': operation(PARTITION_FIELDS.instance, AU),
  /** the handles of the token objects that an instance's login can see */
  'partition-objects': operation(PARTITION_FIELDS.instance, AU),
  'partition-call': operation(PARTITION_FIELDS.call, AU),
  'partition-upload': operation(PARTITION_FIELDS.upload, AU),
  'partition-download': operation(PARTITION_FIELDS.download, AU),
  'partition-direct': operation(PARTITION_FIELDS.direct, AU),
  /** under `--softhsm`, these stand for C_Initialize and the calls about slots, and do nothing */
  'directory-open': operation(object({}), AU),
  'directory-call': operation(object({}), AU),
  // cryptography
  random: operation(object({ length: randomLength }), ANY_ACTIVE),
  encrypt: operation(object({ keyId, aad, data }), CU),
  decrypt: operation(object({ keyId, iv, aad, data: sealed }), CU),
  'data-key': operation(
    object({
      keyId,
      aad,
      length: randomLength,
      withPlaintext: flag,
    }),
    CU,
  ),
  reencrypt: operation(vaultFields.reencrypt, CU),
  'key-agree': operation(vaultFields.keyAgree, CU),
  'data-key-pair': operation(vaultFields.dataKeyPair, CU),
  'key-encapsulate': operation(vaultFields.keyEncapsulate, CU),
  'key-decapsulate': operation(vaultFields.keyDecapsulate, CU),
} as const satisfies Record<string, Operation>;

export type HsmOperation = keyof typeof HSM_OPERATIONS;
export type HsmFields<Op extends HsmOperation> = Infer<(typeof HSM_OPERATIONS)[Op]['fields']>;

export interface HsmUser {
  readonly username: string;
  readonly role: HsmRole;
  readonly locked: boolean;
  /** whether it logs in with a second factor */
  readonly mfa?: true;
  /** whether the user can give quorum approvals */
  readonly quorum?: true;
  /** the hex SHA-256 of the user's registered key, as SubjectPublicKeyInfo */
  readonly keyHash?: string;
}

/** A change of a user that an HSM copied from another HSM. */
export interface UserChange {
  readonly username: string;
  readonly role: HsmRole;
  readonly what: 'created' | 'changed' | 'deleted';
  /** set if both records of a changed user are from the same command that set a password */
  readonly keepsPassword?: true;
}

export interface SealedData {
  readonly iv: Uint8Array;
  /** the ciphertext followed by the 16-byte tag */
  readonly data: Uint8Array;
}

/** The HSM's device, as reported by its PKCS#11 module. */
export interface Device {
  readonly vendor: string;
  readonly model: string;
  readonly hardware: Version;
  readonly firmware: Version;
}

export interface Version {
  readonly major: number;
  readonly minor: number;
}

/** The result of each operation. */
export interface HsmResults
  extends
    KeyResults,
    MemberResults,
    ReplicationResults,
    QuorumResults,
    MtlsResults,
    ObjectResults,
    CryptoResults,
    SignatureResults,
    VaultResults,
    PartitionResults {
  info: {
    readonly serial: string;
    readonly device: Device;
    readonly keys: number;
    readonly users: number;
    readonly lockedUsers: readonly string[];
    readonly sessions: number;
    readonly hotKeys: number;
    readonly epoch: number;
    readonly phase: HsmPhase;
    /** the number of operations that PKCS #11 applications sent directly, bypassing the daemon */
    readonly direct: number;
  };
  'fault-add': { readonly id: number };
  'fault-list': { readonly faults: readonly ListedFault[] };
  'fault-clear': Record<string, never>;
  login: { readonly session: number; readonly role: HsmRole };
  logout: Record<string, never>;
  activate: Record<string, never>;
  'login-list': { readonly usernames: readonly string[] };
  'user-list': { readonly users: readonly HsmUser[] };
  'user-create': Record<string, never>;
  'user-delete': Record<string, never>;
  'user-change-password': Record<string, never>;
  'user-reset-failures': { readonly hadFailures: boolean };
  /** the changes that were applied */
  'users-apply': { readonly isTaken: boolean; readonly changes: readonly UserChange[] };
  generate: { readonly masked: Uint8Array; readonly proof: Uint8Array };
  import: { readonly masked: Uint8Array; readonly proof: Uint8Array };
  'cluster-key': { readonly privateKey: Uint8Array };
  random: { readonly data: Uint8Array };
  encrypt: SealedData;
  decrypt: { readonly data: Uint8Array };
  'data-key': SealedData & { readonly plaintext?: Uint8Array };
}

/** The common name in the certificate of an installation's backup key. */
export const BACKUP_KEY_NAME = 'Keyspan backup recovery';
