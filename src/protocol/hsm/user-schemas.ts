import { LIMITS } from '../../core/limits.js';
import {
  bytes,
  int,
  list,
  object,
  oneOf,
  optional,
  text,
  type Schema,
  type Infer,
} from '../schema.js';

/** Schemas for HSM users and approvals, shared by all protocols. */
export const CLI_ROLES = ['admin', 'crypto-user'] as const;
export type CliRole = (typeof CLI_ROLES)[number];

/** A random id for one setting of a password. Unlike the salt, it is the same on every HSM. */
export const passwordId = optional(text({ max: 64 }));

/** Services of quorum authentication (M of N) whose quorum value an admin sets. */
export const ADMIN_SERVICES = ['user', 'quorum', 'cluster'] as const;
export type AdminService = (typeof ADMIN_SERVICES)[number];
export const QUORUM_SERVICES = [
  ...ADMIN_SERVICES,
  'registration',
  'key-usage',
  'key-management',
] as const;
export type QuorumService = (typeof QUORUM_SERVICES)[number];

export const username = text({ max: LIMITS.hsm_user_name_max_chars, pattern: /^[A-Za-z0-9_]+$/ });
export const userNames = list(username, { min: 1, max: LIMITS.hsm_users_max });
export const role = oneOf(...CLI_ROLES);
export const newPassword = (length: {
  readonly min: number;
  readonly max: number;
}): Schema<string> => text({ ...length, pattern: /^[^:]+$/ });
/** SubjectPublicKeyInfo, DER: an RSA-2048 key */
export const publicKey = bytes({ min: 64, max: 1_024 });

/** How a protocol encodes bytes: raw only, or also as base64. */
export type BytesSchema = typeof bytes;

/** A challenge from one HSM, and the user's signature over it. */
export interface SignedToken {
  readonly token: Uint8Array;
  readonly signature: Uint8Array;
}
const signature = (blob: BytesSchema): Schema<Uint8Array> => blob({ min: 64, max: 1_024 });
export const signedTokenSchema = (blob: BytesSchema): Schema<SignedToken> =>
  object({ token: blob({ min: 16, max: 1_024 }), signature: signature(blob) });

/**
 * A quorum's approval of an operation. `data` is the result of `joinTokens`, which each approver
 * signs.
 */
export interface Approval {
  readonly data: Uint8Array;
  readonly signatures: readonly {
    readonly username: string;
    readonly role?: CliRole | undefined;
    readonly signature: Uint8Array;
  }[];
}
export const tokensSchema = (blob: BytesSchema): Schema<Uint8Array> =>
  blob({ min: 16, max: LIMITS.hsms_per_cluster_max * 1_024 });
export const approvalSchema = (blob: BytesSchema): Schema<Approval> =>
  object({
    data: tokensSchema(blob),
    signatures: list(object({ username, role: optional(role), signature: signature(blob) }), {
      max: LIMITS.quorum_approvals_max,
    }),
  });

const approvals = int({ min: 0, max: LIMITS.quorum_approvals_max });
/** how many users must approve changes and uses of the key; 0 means no approval is needed */
export const keyQuorum = object({ manage: approvals, use: approvals });
export type KeyQuorum = Infer<typeof keyQuorum>;
