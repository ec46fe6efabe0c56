// The data plane: the actions of HSM users, over the WebSocket and the operator socket.
// `UserLogin` returns a session id, which the user's other actions need. Blobs are bytes in CBOR
// and base64 in JSON.
import { LIMITS } from '../../core/limits.js';
import { parseBase64 } from '../../core/bytes.js';
import {
  UNWRAP_KINDS,
  signMechanism,
  pairSpec,
  secretSpec,
  wrapMechanismSchema,
} from './mechanisms.js';
import {
  SchemaError,
  flag,
  int,
  list,
  mapOf,
  object,
  oneOf,
  optional,
  text,
  type Schema,
  type Infer,
} from '../schema.js';
import {
  keyQuorum,
  ADMIN_SERVICES,
  QUORUM_SERVICES,
  userNames,
  approvalSchema,
  signedTokenSchema,
  newPassword,
  username,
  role,
} from './user-schemas.js';
import { keyReference, label } from './key-schemas.js';
import { MTLS_LEVELS } from './mtls-frames.js';

export type { PairSpec, SecretSpec, SignMechanism, WrapMechanism } from './mechanisms.js';
export type {
  AdminService,
  Approval,
  CliRole,
  KeyQuorum,
  QuorumService,
  SignedToken,
} from './user-schemas.js';

/** Bytes, or standard base64. */
export function blob({ min = 0, max }: { min?: number; max: number }): Schema<Uint8Array> {
  return (value) => {
    const read = typeof value === 'string' ? parseBase64(value) : value;
    const fits = read instanceof Uint8Array && read.length >= min && read.length <= max;
    if (!fits) throw new SchemaError(`must be ${min} to ${max} bytes`);
    return read;
  };
}

/** if absent, the default cluster */
const cluster = optional(text({ max: 64 }));
/** a session id; each use restarts the idle timeout */
const session = text({ max: 64 });
const password = text({ max: LIMITS.hsm_password_max_chars });
const chosenPassword = newPassword({
  min: LIMITS.cli_password_min_chars,
  max: LIMITS.cli_password_max_chars,
});
const pem = text({ max: 8_192 });
const signedTokens = list(signedTokenSchema(blob), { min: 1, max: LIMITS.hsms_per_cluster_max });
const approved = optional(approvalSchema(blob));

/** `label`, `id` (hex) and templates are strings, all others are booleans */
const attributeValue: Schema<boolean | string> = (value) => {
  if (typeof value === 'boolean') return value;
  if (typeof value === 'string' && value.length <= LIMITS.attribute_value_max_chars) return value;
  throw new SchemaError('must be true, false or a string');
};
const attributes = optional(mapOf(attributeValue));
export type GivenAttributes = Readonly<Record<string, boolean | string>>;

const shares = optional(userNames);
const data = blob({ min: 1, max: LIMITS.hsm_data_max_bytes });

const wrapMechanism = wrapMechanismSchema(blob);

const named = object({ label, attributes });
/** the key exists on one HSM, until the session ends */
const sessionKey = optional(flag);
/**
 * false: one HSM is enough for a new key, so the key may be lost with that HSM. true: one HSM is
 * never enough, in a cluster that a caller created
 */
const availabilityCheck = optional(flag);

const filterFields = object({
  reference: optional(keyReference),
  attributes: optional(mapOf(attributeValue)),
});
export type KeyFilter = Infer<typeof filterFields>;
const filter = optional(filterFields);

/** The actions with their parameters. */
export const HSM_SESSION_ACTIONS = {
  // with or without a login
  HsmInfo: object({ cluster, session: optional(session) }),
  UserList: object({ cluster, session: optional(session) }),
  ClusterActivate: object({ cluster, password: chosenPassword }),
  QuorumList: object({ cluster, session: optional(session) }),
  QuorumListValues: object({ cluster, session: optional(session) }),
  MtlsListTrustAnchors: object({ cluster, session: optional(session) }),
  MtlsGetEnforcement: object({ cluster, session: optional(session) }),
  /** a challenge from each HSM, for a login with a second factor */
  UserMfaTokens: object({ cluster, username, role }),
  UserLogin: object({
    cluster,
    username,
    role,
    password,
    mfa: optional(signedTokens),
    /** from an earlier login with this password, whose refusal then is not counted as a guess */
    receipt: optional(text({ max: 128 })),
  }),
  UserLogout: object({ session }),
  // user management: only for admins, except for changing one's own password, second factor and key
  UserCreate: object({ session, username, role, password: chosenPassword, approval: approved }),
  UserDelete: object({ session, username, role, approval: approved }),
  UserChangePassword: object({
    session,
    username,
    role,
    password: chosenPassword,
    approval: approved,
    deregisterMfa: optional(flag),
    deregisterQuorum: optional(flag),
    /** asks for a receipt for the new password, like the one that `UserLogin` returns */
    withReceipt: optional(flag),
  }),
  /** registers a key as second factor; without `publicKey`, removes it */
  UserChangeMfa: object({
    session,
    username,
    role,
    publicKey: optional(pem),
    tokens: optional(signedTokens),
    password: optional(chosenPassword),
    approval: approved,
    /** use the key also for approvals */
    changeQuorum: optional(flag),
  }),
  /** registers the user's key for approvals */
  UserChangeQuorum: object({ session, publicKey: pem, tokens: signedTokens }),
  /**
   * copies a user to a cluster of the same family; `destination` is an admin's session in that
   * cluster
   */
  UserReplicate: object({ session, destination: session, username, role }),
  // quorum
  QuorumGenerate: object({
    session,
    service: oneOf(...QUORUM_SERVICES),
    /** for `key-usage` and `key-management` */
    key: optional(keyReference),
  }),
  QuorumSetValue: object({
    session,
    service: oneOf(...ADMIN_SERVICES),
    value: int({ min: 1, max: LIMITS.quorum_approvals_max }),
    approval: approved,
  }),
  QuorumDelete: object({ session, scope: oneOf('user', 'all') }),
  // mutual TLS: for admins
  /** `certificate`: a root, or a CA with its issuers, in PEM */
  MtlsRegisterTrustAnchor: object({
    session,
    certificate: text({ max: LIMITS.trust_anchor_max_bytes }),
    approval: approved,
  }),
  MtlsDeregisterTrustAnchor: object({ session, reference: int({ min: 0 }), approval: approved }),
  /** only for the user `admin`, on a connection with a certificate from a trust anchor */
  MtlsSetEnforcement: object({ session, level: oneOf(...MTLS_LEVELS), approval: approved }),
  // keys: for crypto-users
  /** keys that the user may see, sorted by reference; an admin sees only references and labels */
  KeyFind: object({
    session,
    filter,
    /** the page starts after this reference */
    after: optional(keyReference),
    limit: optional(int({ min: 1, max: LIMITS.key_page_max })),
    /** false: references and labels from one HSM; true: all attributes, compared across HSMs */
    verbose: optional(flag),
    /**
     * if false, it also works when fewer HSMs are in service than the key-availability rule
     * requires
     */
    availabilityCheck: optional(flag),
  }),
  KeyGenerate: object({
    session,
    spec: secretSpec,
    key: named,
    sessionKey,
    availabilityCheck,
    share: shares,
    quorum: optional(keyQuorum),
  }),
  KeyGeneratePair: object({
    session,
    spec: pairSpec,
    publicKey: named,
    privateKey: named,
    sessionKey,
    availabilityCheck,
    share: shares,
    quorum: optional(keyQuorum),
  }),
  /** a public key: SubjectPublicKeyInfo in PEM */
  KeyImport: object({
    session,
    pem,
    type: oneOf('rsa', 'ec'),
    key: named,
    sessionKey,
    availabilityCheck,
    share: shares,
  }),
  /** returns the public key: SubjectPublicKeyInfo in PEM */
  KeyPublic: object({ session, key: keyReference }),
  KeyDelete: object({ session, key: keyReference }),
  KeySetAttribute: object({
    session,
    key: keyReference,
    name: text({ max: 64 }),
    value: attributeValue,
    approval: approved,
  }),
  KeyShare: object({ session, key: keyReference, username, approval: approved }),
  KeyUnshare: object({ session, key: keyReference, username, approval: approved }),
  KeyWrap: object({
    session,
    payload: keyReference,
    wrapping: keyReference,
    mechanism: wrapMechanism,
    payloadApproval: approved,
    wrappingApproval: approved,
  }),
  KeyUnwrap: object({
    session,
    wrapping: keyReference,
    mechanism: wrapMechanism,
    data,
    kind: oneOf(...UNWRAP_KINDS),
    key: named,
    sessionKey,
    availabilityCheck,
    share: shares,
    quorum: optional(keyQuorum),
    approval: approved,
  }),
  /**
   * copies a key to a cluster of the same family; `destination` is a session of the user or an
   * admin in that cluster
   */
  KeyReplicate: object({ session, destination: session, key: keyReference }),
  KeySign: object({
    session,
    key: keyReference,
    mechanism: signMechanism,
    data,
    /**
     * `data` is a digest: for `rsa-pkcs` a DigestInfo (RFC 8017), for `ml-dsa` the message's
     * representative μ (FIPS 204)
     */
    digested: optional(flag),
    /** in FIPS mode, lets ECDSA sign a hash that is weaker than its key */
    allowWeakHash: optional(flag),
    approval: approved,
  }),
  KeyVerify: object({
    session,
    key: keyReference,
    mechanism: signMechanism,
    data,
    digested: optional(flag),
    signature: blob({ min: 1, max: LIMITS.kms_ciphertext_max_bytes }),
  }),
} as const;

export type HsmSessionAction = keyof typeof HSM_SESSION_ACTIONS;
export type HsmSessionParams<A extends HsmSessionAction> = Infer<(typeof HSM_SESSION_ACTIONS)[A]>;
export const isHsmSessionAction = (name: string): name is HsmSessionAction =>
  Object.hasOwn(HSM_SESSION_ACTIONS, name);

/** Actions that name a cluster instead of a session. */
const CLUSTER_ACTIONS: ReadonlySet<HsmSessionAction> = new Set<HsmSessionAction>([
  'HsmInfo',
  'UserList',
  'ClusterActivate',
  'QuorumList',
  'QuorumListValues',
  'MtlsListTrustAnchors',
  'MtlsGetEnforcement',
  'UserMfaTokens',
  'UserLogin',
]);
export const isClusterAction = (action: HsmSessionAction): boolean => CLUSTER_ACTIONS.has(action);

/** Actions that change nothing, so that they can be repeated. */
const READ_ONLY: ReadonlySet<string> = new Set<HsmSessionAction>([
  'HsmInfo',
  'UserList',
  'QuorumList',
  'QuorumListValues',
  'MtlsListTrustAnchors',
  'MtlsGetEnforcement',
  'UserMfaTokens',
  'KeyFind',
  'KeyPublic',
  'KeyWrap',
  'KeySign',
  'KeyVerify',
]);

/** Whether an action changes something, so that its requests need an idempotency token. */
export const isChange = (action: HsmSessionAction): boolean => !READ_ONLY.has(action);

const KEY_CREATION: ReadonlySet<string> = new Set<HsmSessionAction>([
  'KeyGenerate',
  'KeyGeneratePair',
  'KeyImport',
  'KeyUnwrap',
]);
export const isKeyCreation = (action: HsmSessionAction): boolean => KEY_CREATION.has(action);

/** Whether a request has an approval, which can be used only once. */
export const isApproved = (params: object): boolean =>
  'approval' in params || 'payloadApproval' in params || 'wrappingApproval' in params;
