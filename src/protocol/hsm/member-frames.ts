// The frames by which an HSM becomes a member, and by which a damaged token is repaired.
import {
  isHsmId,
  type ClusterId,
  type HsmId,
  type HsmKeyId,
  type MaskingKeyId,
} from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { bytes, flag, id, int, list, object, optional, text } from '../schema.js';
import { maskingKeyId } from './key-schemas.js';
import { hsmPassword, sealedUsers } from './quorum-frames.js';
import { username } from './user-schemas.js';
import type { KeySummary } from './key-frames.js';

const wrappedKey = bytes({ min: 64, max: 1_024 });
const wrapped = object({ wrap: wrappedKey, seal: wrappedKey, auth: wrappedKey });
const pem = text({ max: 8_192 });
const certificates = list(pem, { min: 1, max: 4 });
const membership = { maskingKeyId, certificates, root: pem };

/** The fields of each operation. */
export const MEMBER_FIELDS = {
  found: object({
    ...membership,
    appUser: object({ username, password: hsmPassword }),
    /** a password that Keyspan sets until the cluster is activated */
    admin: object({ username, password: hsmPassword }),
  }),
  join: object({ ...membership, wrapped, users: sealedUsers }),
  rejoin: object({
    ...membership,
    /** from a handover; absent: the masking keys on the token are used if they pass their test */
    wrapped: optional(wrapped),
    /** use the masking keys on the token even if their witness is lost */
    unverified: optional(flag),
    /** where to take the appliance user from, if it is lost */
    users: optional(sealedUsers),
  }),
  handover: object({
    hsm: id<HsmId>(isHsmId),
    certificates,
    publicKey: bytes({ min: 64, max: 2_048 }),
    signature: bytes({ min: 32, max: 512 }),
  }),
  backup: object({ certificates }),
  usersRestore: object({
    /** the users that the HSM should have */
    sealed: sealedUsers,
    /** users to leave as they are, because the HSM missed changes to them */
    missed: list(username, { max: LIMITS.hsm_users_max }),
    /** if `sealed` comes from the store: the watermark that the token should have */
    stamp: optional(int({ min: 0 })),
    /** do nothing if the token is unchanged since a clean stop */
    recorded: optional(flag),
    /** report what is lost without restoring it */
    dryRun: optional(flag),
  }),
} as const;

/** The result of each operation. */
export interface MemberResults {
  identity: { readonly publicKey: Uint8Array };
  found: Record<string, never>;
  'join-offer': { readonly publicKey: Uint8Array; readonly signature: Uint8Array };
  join: Record<string, never>;
  handover: MaskingHandover;
  backup: MaskingHandover;
  /** in the order of the ids */
  'backup-keys': {
    readonly keys: readonly { readonly id: HsmKeyId; readonly masked: Uint8Array }[];
    readonly more: boolean;
  };
  leave: Record<string, never>;
  rejoin: Record<string, never>;
  /** what is wrong with the token's files since the HSM loaded them */
  'token-check': {
    readonly damage: readonly string[];
    readonly ownerless?: readonly (KeySummary & { readonly owner: string })[];
  };
  'users-restore': {
    /** the names of the lost users */
    readonly users: readonly string[];
    /** whether the quorum values were lost */
    readonly quorum: boolean;
    /** the token has newer users than the store, so nothing was compared */
    readonly isNewer: boolean;
  };
}

export interface WrappedMaskingKeys {
  readonly wrap: Uint8Array;
  readonly seal: Uint8Array;
  readonly auth: Uint8Array;
}

/** What an HSM needs to join a cluster, from a member or a backup. */
export interface MaskingHandover {
  readonly maskingKeyId: MaskingKeyId;
  /** wrapped under the receiver's public key */
  readonly wrapped: WrappedMaskingKeys;
  /** the users and the newest epoch, encrypted with mask-seal */
  readonly users: Uint8Array;
}

/** What a joining HSM signs with its identity key, to prove that the public key is its own. */
export function joinTranscript(cluster: ClusterId, hsm: HsmId, publicKey: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(`keyspan join v1\0${cluster}\0${hsm}\0`), publicKey]);
}
