// The HSM's frames for second factors, approvals, and copies of users.
import { LIMITS } from '../../core/limits.js';
import type { MtlsPolicy } from './mtls-frames.js';
import { TOKEN_KEY_MAX_CHARS } from './quorum-token.js';
import { bytes, flag, int, list, object, oneOf, optional, text } from '../schema.js';
import {
  ADMIN_SERVICES,
  tokensSchema,
  QUORUM_SERVICES,
  publicKey,
  signedTokenSchema,
  approvalSchema,
  newPassword,
  role,
  username,
  type AdminService,
  type QuorumService,
  passwordId,
} from './user-schemas.js';

/** A password that an HSM user chooses. */
export const hsmPassword = newPassword({
  min: LIMITS.hsm_password_min_chars,
  max: LIMITS.hsm_password_max_chars,
});
const key = text({ max: TOKEN_KEY_MAX_CHARS, pattern: /^[0-9A-Za-z-]+$/ });

const userWatermark = int({ min: 1 });
/** All users of an HSM, sealed with mask-seal. */
export const sealedUsers = bytes({ min: 16, max: LIMITS.frame_size_max_bytes - 65_536 });

export const approval = optional(approvalSchema(bytes));
const signedToken = signedTokenSchema(bytes);
export const factor = optional(signedToken);

/** What admins set for a whole HSM. It is one record on the token, and travels with the users. */
export interface Policies {
  /** the number of admins who must approve operations of each service; 1 means no quorum */
  readonly quorum: HsmQuorumValues;
  readonly mtls: MtlsPolicy;
}

/** The fields of each operation. */
export const QUORUM_FIELDS = {
  'mfa-challenge': object({ username }),
  'user-delete': object({ username, role, approval }),
  'user-change-mfa': object({
    username,
    role,
    /** if absent, the second factor is removed */
    publicKey: optional(publicKey),
    /** a signed token of the service `registration`, which proves possession of the private key */
    proof: factor,
    /** use the same key for approvals */
    changeQuorum: optional(flag),
    password: optional(hsmPassword),
    passwordId,
    approval,
  }),
  'user-change-quorum': object({ publicKey, proof: signedToken }),
  'user-extract': object({ username, role }),
  'user-insert': object({ sealed: bytes({ min: 64, max: 8_192 }), approval }),
  /** `stamp` is the watermark: the store revision of the last change to the users */
  'users-extract': object({
    stamp: userWatermark,
    /** users from an earlier call of this operation, to use instead of the current ones */
    earlier: optional(sealedUsers),
    /** with `earlier`: the users that keep their current state */
    unchanged: optional(list(username, { max: LIMITS.hsm_users_max })),
    /** with `earlier`: only these users are taken from it, because this HSM missed their changes */
    missed: optional(list(username, { max: LIMITS.hsm_users_max })),
    /** with `missed`: the policies are taken from `earlier` too */
    missedPolicies: optional(flag),
  }),
  /** `present` stands in for the HSM's own users, if it has missed changes */
  'users-compare': object({ earlier: sealedUsers, present: optional(sealedUsers) }),
  /**
   * Applied only if the token's watermark is lower than `below`. Without `sealed`, the HSM has
   * already made the change itself and only stores the watermark
   */
  'users-apply': object({
    stamp: userWatermark,
    below: int({ min: 0 }),
    sealed: optional(sealedUsers),
  }),
  /** `key`: the key's id, for `key-usage` and `key-management` */
  'token-create': object({ service: oneOf(...QUORUM_SERVICES), key: optional(key) }),
  /** `among`: concatenated tokens; only these are deleted */
  'token-delete': object({ scope: oneOf('user', 'all'), among: optional(tokensSchema(bytes)) }),
  'quorum-set': object({
    service: oneOf(...ADMIN_SERVICES),
    value: int({ min: 1, max: LIMITS.quorum_approvals_max }),
    approval,
  }),
} as const;

/** The number of admins who must approve operations of each service. */
export type HsmQuorumValues = Readonly<Record<AdminService, number>>;

/** A token stored by an HSM. */
export interface HsmToken {
  readonly username: string;
  readonly service: QuorumService;
  /** the key's id, for `key-usage` and `key-management` */
  readonly key?: string;
  readonly expiresInMs: number;
}

type Empty = Record<string, never>;
/** The changed user. */
interface NamedUser {
  readonly username: string;
  readonly role: 'admin' | 'crypto-user';
}

/** The result of each operation. */
export interface QuorumResults {
  'mfa-challenge': { readonly token: Uint8Array };
  'user-change-mfa': Empty;
  'user-change-quorum': NamedUser;
  /** the user's record, sealed with mask-seal */
  'user-extract': { readonly sealed: Uint8Array };
  'user-insert': NamedUser;
  /** all users and policies, sealed with mask-seal, and those policies, which are public */
  'users-extract': { readonly sealed: Uint8Array; readonly policies: Policies };
  'users-compare': {
    readonly deleted: readonly string[];
    readonly kept: readonly {
      readonly username: string;
      readonly password: 'same' | 'changed' | 'unknown';
      /** whether the key for MFA and approvals, or its use, differs */
      readonly isKeyChanged: boolean;
    }[];
    /** absent if the earlier table is too old to have policies */
    readonly policies?: { readonly before: Policies; readonly now: Policies };
  };
  'token-create': { readonly token: Uint8Array };
  'token-list': { readonly tokens: readonly HsmToken[]; readonly values: HsmQuorumValues };
  'token-delete': Empty;
  'quorum-values': HsmQuorumValues;
  'quorum-set': Empty;
}
