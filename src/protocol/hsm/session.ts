// The data plane: the actions of HSM users, over the WebSocket and the operator socket.
// `UserLogin` returns a session id, which the user's other actions need. Blobs are bytes in CBOR
// and base64 in JSON.
import { LIMITS } from '../../core/limits.js';
import { CLI_EXTENSION_NAMES } from '../rules/cli-extensions.js';
import { parseBase64 } from '../../core/bytes.js';
import {
  UNWRAP_KINDS,
  signMechanism,
  pairSpec,
  secretSpec,
  wrapMechanismSchema,
} from './mechanisms.js';
import { action, returns, type Action, type Params, type Results } from '../action.js';
import {
  SchemaError,
  flag,
  int,
  list,
  mapOf,
  object,
  oneOf,
  optional,
  shaped,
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
  type CliRole,
} from './user-schemas.js';
import { keyReference, label } from './key-schemas.js';
import { MTLS_LEVELS, type MtlsLevel } from './mtls-frames.js';
import type {
  BriefKey,
  ChangedUser,
  CliUser,
  DescribedKey,
  HsmInfo,
  ListedAnchor,
  ListedToken,
  ListedUser,
  QuorumValues,
  UnsignedToken,
} from './session-results.js';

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
  return shaped({ type: 'blob' }, (value) => {
    const read = typeof value === 'string' ? parseBase64(value) : value;
    const fits = read instanceof Uint8Array && read.length >= min && read.length <= max;
    if (!fits) throw new SchemaError(`must be ${min} to ${max} bytes`);
    return read;
  });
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
const attributeValue = shaped<boolean | string>({ type: 'boolean | string' }, (value) => {
  if (typeof value === 'boolean') return value;
  if (typeof value === 'string' && value.length <= LIMITS.attribute_value_max_chars) return value;
  throw new SchemaError('must be true, false or a string');
});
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

export const HSM_SESSION_ACTIONS = {
  // with or without a login
  HsmInfo: action(
    object({ cluster, session: optional(session) }),
    returns<{ readonly hsms: readonly HsmInfo[] }>(),
    { namesCluster: true, isReadOnly: true },
  ),
  UserList: action(
    object({ cluster, session: optional(session) }),
    returns<{ readonly users: readonly ListedUser[] }>(),
    { namesCluster: true, isReadOnly: true, console: 'read' },
  ),
  ClusterActivate: action(object({ cluster, password: chosenPassword }), returns(), {
    namesCluster: true,
    console: 'button',
  }),
  QuorumList: action(
    object({ cluster, session: optional(session) }),
    returns<{ readonly tokens: readonly ListedToken[] }>(),
    { namesCluster: true, isReadOnly: true },
  ),
  QuorumListValues: action(
    object({ cluster, session: optional(session) }),
    returns<QuorumValues>(),
    { namesCluster: true, isReadOnly: true },
  ),
  MtlsListTrustAnchors: action(
    object({ cluster, session: optional(session) }),
    returns<{ readonly anchors: readonly ListedAnchor[] }>(),
    { namesCluster: true, isReadOnly: true },
  ),
  MtlsGetEnforcement: action(
    object({ cluster, session: optional(session) }),
    returns<{ readonly level: MtlsLevel | 'inconsistent' }>(),
    { namesCluster: true, isReadOnly: true },
  ),
  /** a challenge from each HSM, for a login with a second factor */
  UserMfaTokens: action(
    object({ cluster, username, role }),
    returns<{ readonly tokens: readonly UnsignedToken[] }>(),
    { namesCluster: true, isReadOnly: true },
  ),
  UserLogin: action(
    object({
      cluster,
      username,
      role,
      password,
      mfa: optional(signedTokens),
      /** from an earlier login with this password, whose refusal then is not counted as a guess */
      receipt: optional(text({ max: 128 })),
    }),
    returns<{
      readonly session: string;
      readonly username: string;
      readonly role: CliRole;
      /** to be sent when this login is repeated */
      readonly receipt: string;
    }>(),
    { namesCluster: true, console: 'button' },
  ),
  UserLogout: action(object({ session }), returns(), { console: 'button' }),
  // tells `keyspan check` that `cloudhsm-cli` was run with an option that AWS's CLI lacks
  CliExtensionUsed: action(
    object({ session, extension: oneOf(...CLI_EXTENSION_NAMES) }),
    returns(),
    { isReadOnly: true },
  ),
  // user management: only for admins, except for changing one's own password, second factor and key
  UserCreate: action(
    object({ session, username, role, password: chosenPassword, approval: approved }),
    returns<ChangedUser>(),
    { console: 'button' },
  ),
  UserDelete: action(
    object({ session, username, role, approval: approved }),
    returns<ChangedUser>(),
    { console: 'button' },
  ),
  UserChangePassword: action(
    object({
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
    returns<ChangedUser & { readonly receipt?: string }>(),
    { console: 'button' },
  ),
  // registers `publicKey` as the second factor. Omit `publicKey` to remove the second factor
  UserChangeMfa: action(
    object({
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
    returns<ChangedUser>(),
  ),
  // registers the user's key for approvals
  UserChangeQuorum: action(
    object({ session, publicKey: pem, tokens: signedTokens }),
    returns<CliUser>(),
  ),
  // copies a user to a cluster with the same backup history. `destination` is an admin's session on
  // that cluster
  UserReplicate: action(
    object({ session, destination: session, username, role }),
    returns<{ readonly user: ListedUser }>(),
  ),
  // quorum
  QuorumGenerate: action(
    object({
      session,
      service: oneOf(...QUORUM_SERVICES),
      /** for `key-usage` and `key-management` */
      key: optional(keyReference),
    }),
    returns<{ readonly tokens: readonly UnsignedToken[] }>(),
  ),
  QuorumSetValue: action(
    object({
      session,
      service: oneOf(...ADMIN_SERVICES),
      value: int({ min: 1, max: LIMITS.quorum_approvals_max }),
      approval: approved,
    }),
    returns(),
  ),
  QuorumDelete: action(object({ session, scope: oneOf('user', 'all') }), returns()),
  // mutual TLS: for admins
  /** registers a trust anchor in PEM: a root certificate, or a CA's certificate with its chain */
  MtlsRegisterTrustAnchor: action(
    object({
      session,
      certificate: text({ max: LIMITS.trust_anchor_max_bytes }),
      approval: approved,
    }),
    returns<{ readonly anchor: ListedAnchor }>(),
  ),
  MtlsDeregisterTrustAnchor: action(
    object({ session, reference: int({ min: 0 }), approval: approved }),
    returns(),
  ),
  /**
   * only the user `admin` can call this action, and only with a client certificate that chains to a
   * trust anchor. `cutsOffKms` warns that KMS can no longer use the custom key store on this
   * cluster, because KMS has no client certificate
   */
  MtlsSetEnforcement: action(
    object({ session, level: oneOf(...MTLS_LEVELS), approval: approved }),
    returns<{ readonly cutsOffKms?: true }>(),
  ),
  // keys: for crypto-users
  /** keys that the user may see, sorted by reference; an admin sees only references and labels */
  KeyFind: action(
    object({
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
    returns<{
      /** `DescribedKey` if `verbose` is true */
      readonly keys: readonly (DescribedKey | BriefKey)[];
      /** the number of keys that match the filter */
      readonly total: number;
      /** whether there are more pages */
      readonly more: boolean;
    }>(),
    { isReadOnly: true, console: 'read' },
  ),
  KeyGenerate: action(
    object({
      session,
      spec: secretSpec,
      key: named,
      sessionKey,
      availabilityCheck,
      share: shares,
      quorum: optional(keyQuorum),
    }),
    returns<{ readonly key: DescribedKey }>(),
    { createsKey: true },
  ),
  KeyGeneratePair: action(
    object({
      session,
      spec: pairSpec,
      publicKey: named,
      privateKey: named,
      sessionKey,
      availabilityCheck,
      share: shares,
      quorum: optional(keyQuorum),
    }),
    returns<{ readonly publicKey: DescribedKey; readonly privateKey: DescribedKey }>(),
    { createsKey: true },
  ),
  // imports a public key: SubjectPublicKeyInfo in PEM
  KeyImport: action(
    object({
      session,
      pem,
      type: oneOf('rsa', 'ec'),
      key: named,
      sessionKey,
      availabilityCheck,
      share: shares,
    }),
    returns<{ readonly key: DescribedKey }>(),
    { createsKey: true },
  ),
  // returns the public key: SubjectPublicKeyInfo in PEM
  KeyPublic: action(object({ session, key: keyReference }), returns<{ readonly pem: string }>(), {
    isReadOnly: true,
  }),
  KeyDelete: action(object({ session, key: keyReference }), returns()),
  KeySetAttribute: action(
    object({
      session,
      key: keyReference,
      name: text({ max: 64 }),
      value: attributeValue,
      approval: approved,
    }),
    returns(),
  ),
  KeyShare: action(object({ session, key: keyReference, username, approval: approved }), returns()),
  KeyUnshare: action(
    object({ session, key: keyReference, username, approval: approved }),
    returns(),
  ),
  KeyWrap: action(
    object({
      session,
      payload: keyReference,
      wrapping: keyReference,
      mechanism: wrapMechanism,
      payloadApproval: approved,
      wrappingApproval: approved,
    }),
    returns<{ readonly data: Uint8Array; readonly iv?: Uint8Array }>(),
    { isReadOnly: true },
  ),
  KeyUnwrap: action(
    object({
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
    returns<{ readonly key: DescribedKey }>(),
    { createsKey: true },
  ),
  // copies a key to a cluster with the same backup history. `destination` is a session on that
  // cluster, of the same user or an admin
  KeyReplicate: action(
    object({ session, destination: session, key: keyReference }),
    returns<{ readonly key: DescribedKey }>(),
  ),
  KeySign: action(
    object({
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
    returns<{ readonly signature: Uint8Array }>(),
    { isReadOnly: true, console: 'button' },
  ),
  KeyVerify: action(
    object({
      session,
      key: keyReference,
      mechanism: signMechanism,
      data,
      digested: optional(flag),
      signature: blob({ min: 1, max: LIMITS.kms_ciphertext_max_bytes }),
    }),
    returns<{ readonly valid: boolean }>(),
    { isReadOnly: true, console: 'button' },
  ),
};

/** The name of an action that an HSM user can call, as listed in docs/reference/websocket.md. */
export type HsmSessionAction = keyof typeof HSM_SESSION_ACTIONS;
export type HsmSessionParams<A extends HsmSessionAction> = Params<(typeof HSM_SESSION_ACTIONS)[A]>;
/** The result of each action. */
export type HsmSessionResults = Results<typeof HSM_SESSION_ACTIONS>;
export const isHsmSessionAction = (name: string): name is HsmSessionAction =>
  Object.hasOwn(HSM_SESSION_ACTIONS, name);

const ACTIONS: Readonly<Record<HsmSessionAction, Action>> = HSM_SESSION_ACTIONS;

export const isClusterAction = (name: HsmSessionAction): boolean => !!ACTIONS[name].namesCluster;
export const isKeyCreation = (name: HsmSessionAction): boolean => !!ACTIONS[name].createsKey;
/** Whether an action changes something, so that its requests need an idempotency token. */
export const isChange = (name: HsmSessionAction): boolean => !ACTIONS[name].isReadOnly;

/**
 * Whether a request, to a daemon or to an HSM, has an approval, which can be used only once. As in
 * the schemas, a field that is undefined counts as absent.
 */
export function isApproved(params: object): boolean {
  const { approval, payloadApproval, wrappingApproval } = params as Record<string, unknown>;
  return approval !== undefined || payloadApproval !== undefined || wrappingApproval !== undefined;
}
