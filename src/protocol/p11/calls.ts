import { LIMITS } from '../../core/limits.js';
import type { P11Attribute, P11AttributeBuffer } from './attributes.js';
import type { P11Mechanism } from './mechanism.js';
import { P11_DIALECT, type P11Version } from './wire.js';

/** The ASCII argument of C_Initialize, which identifies the protocol. */
export const P11_HANDSHAKE = 'PRIVATE-GNOME-KEYRING-PKCS11-PROTOCOL-V-1';

/** CK_VERSION. */
export interface P11CkVersion {
  readonly major: number;
  readonly minor: number;
}

/**
 * The size of the caller's buffer in bytes. `none`: a NULL pointer, which requests the length.
 * Before version 1, callers also send `none` for an empty buffer.
 */
export type P11BufferSize = number | 'none';

/** The types of request values, by signature token. */
interface RequestValues {
  /** CK_BYTE */
  y: number;
  /** CK_ULONG: -1 is all ones, -2 a value beyond 2^53 */
  u: number;
  /** text of a fixed length, without trailing blanks */
  s: string;
  z: string;
  /** `null`: a NULL pointer with length 0 */
  ay: Uint8Array | null;
  fy: P11BufferSize;
  /** size of the buffer for numbers; 0 requests their count */
  fu: number;
  aA: readonly P11Attribute[];
  fA: readonly P11AttributeBuffer[];
  /** `null`: a NULL pointer, which cancels the active operation */
  M: P11Mechanism | null;
}

/** The types of reply values, by signature token. */
interface ReplyValues {
  u: number;
  v: P11CkVersion;
  /** text, which is padded with blanks or truncated to its fixed length */
  s: string;
  /** the bytes; or their length, if requested or if the buffer is too small */
  ay: Uint8Array | number;
  /** the numbers; or their count, if requested or if the buffer is too small */
  au: readonly number[] | number;
  aA: readonly P11Attribute[];
  /** see `updatedParameter` */
  P: boolean | null;
  /** the initialization vector that an HSM generated; `null` if the parameter is unchanged */
  aP: Uint8Array | null;
}

export type P11Arg = RequestValues[keyof RequestValues];
export type P11ReplyValue = ReplyValues[keyof ReplyValues];

/** One value in a signature. */
interface Field<Token> {
  readonly token: Token;
  /** size of a fixed-length text in bytes, else 0 */
  readonly size: number;
}
export type P11RequestField = Field<keyof RequestValues>;
export type P11ReplyField = Field<keyof ReplyValues>;

type TokensOf<S extends string> = S extends `${infer A extends 'a' | 'f'}${infer B}${infer R}`
  ? [`${A}${B}`, ...TokensOf<R>]
  : S extends `${infer A}${infer R}`
    ? [A, ...TokensOf<R>]
    : [];

type ValuesOf<T, V> = { -readonly [I in keyof T]: T[I] extends keyof V ? V[T[I]] : never };

/** The signatures of a call's request and reply: sequences of the protocol's tokens. */
interface Signature<Q extends string, R extends string, A extends string> {
  readonly id: number;
  readonly request: Q;
  readonly response: R;
  /** the additional reply tokens in the dialect of Keyspan's module */
  readonly added: A;
  /** the protocol version that added it */
  readonly since: P11Version;
  /** sizes of fixed-length texts (`s`) in bytes, in order */
  readonly sizes: readonly number[];
}

const SINCE_1 = 66;
const SINCE_2 = 89;

function call<const Q extends string, const R extends string, const A extends string = ''>(
  id: number,
  request: Q,
  response: R,
  { sizes = [], added = '' as A }: { sizes?: readonly number[]; added?: A } = {},
): Signature<Q, R, A> {
  const since = id >= SINCE_2 ? 2 : id >= SINCE_1 ? 1 : 0;
  return { id, request, response, added, since, sizes };
}

/**
 * A call that only Keyspan's module makes. It asks whether calls with this key, Init and mechanism
 * may go directly to an HSM. The reply has the HSM's socket, and the ticket to present there.
 */
const DIRECT_USE = {
  ...call(128, 'uuuu', 'ss', { sizes: [LIMITS.socket_path_max_bytes, LIMITS.direct_ticket_chars] }),
  since: P11_DIALECT,
} as const;

/**
 * Keyspan's module reports a call that it answered itself, for the trace: the call's id, its return
 * value and its mechanism. The reply is 1 if successful calls are wanted too.
 */
const LOCAL_ANSWER = { ...call(129, 'uuu', 'u'), since: P11_DIALECT } as const;

/** Keyspan's module asks whether a session still has its login. The reply is 1 if so. */
const HAS_LOGIN = { ...call(130, 'u', 'u'), since: P11_DIALECT } as const;

/**
 * Keyspan's module has refused a step of an operation, which must therefore end. The arguments are
 * the session and the id of the step's call.
 */
const END_OPERATION = { ...call(131, 'uu', ''), since: P11_DIALECT } as const;

/**
 * Keyspan's module asks whether it must send the calls that it could answer itself, because of
 * injected faults. The reply is 1 if so. Without `--faults`, no is CKR_FUNCTION_REJECTED.
 */
const HAS_FAULTS = { ...call(132, '', 'u'), since: P11_DIALECT } as const;

/** The JCE provider reads a key in the clear: a secret key's bytes, or a private key's PKCS #8. */
const EXTRACT_KEY = { ...call(133, 'uu', 'ay'), since: P11_DIALECT } as const;

/** The JCE provider runs ECDH without a KDF, and gets the secret instead of a key. */
const DERIVE_SECRET = { ...call(134, 'uMu', 'ay'), since: P11_DIALECT } as const;

/** A function of PKCS #11 3.2, which p11-kit's protocol lacks. */
const call32 = <const Q extends string, const R extends string>(
  id: number,
  request: Q,
  response: R,
) => ({ ...call(id, request, response), since: P11_DIALECT }) as const;

/** The unsupported ones carry only their session, so that the trace and the check see them. */
export const CALLS_OF_3_2 = {
  C_EncapsulateKey: call32(135, 'uMuaAfy', 'ayu'),
  C_DecapsulateKey: call32(136, 'uMuaAay', 'u'),
  C_VerifySignatureInit: call32(137, 'uMuay', ''),
  C_VerifySignature: call32(138, 'uay', ''),
  C_VerifySignatureUpdate: call32(139, 'uay', ''),
  C_VerifySignatureFinal: call32(140, 'u', ''),
  C_GetSessionValidationFlags: call32(141, 'uu', 'u'),
  C_AsyncComplete: call32(142, 'u', ''),
  C_AsyncGetID: call32(143, 'u', ''),
  C_AsyncJoin: call32(144, 'u', ''),
  C_WrapKeyAuthenticated: call32(145, 'u', ''),
  C_UnwrapKeyAuthenticated: call32(146, 'u', ''),
} as const;

/** Every call of the protocol. */
export const P11_CALLS = {
  C_Initialize: call(1, 'ayyay', ''),
  C_Finalize: call(2, '', ''),
  C_GetInfo: call(3, '', 'vsusv', { sizes: [32, 32] }),
  C_GetSlotList: call(4, 'yfu', 'au'),
  C_GetSlotInfo: call(5, 'u', 'ssuvv', { sizes: [64, 32] }),
  C_GetTokenInfo: call(6, 'u', 'ssssuuuuuuuuuuuvvs', { sizes: [32, 32, 16, 16, 16] }),
  C_GetMechanismList: call(7, 'ufu', 'au'),
  C_GetMechanismInfo: call(8, 'uu', 'uuu'),
  C_InitToken: call(9, 'uayz', ''),
  C_OpenSession: call(10, 'uu', 'u'),
  C_CloseSession: call(11, 'u', ''),
  C_CloseAllSessions: call(12, 'u', ''),
  C_GetSessionInfo: call(13, 'u', 'uuuu'),
  C_InitPIN: call(14, 'uay', ''),
  C_SetPIN: call(15, 'uayay', ''),
  C_GetOperationState: call(16, 'ufy', 'ay'),
  C_SetOperationState: call(17, 'uayuu', ''),
  C_Login: call(18, 'uuay', ''),
  C_Logout: call(19, 'u', ''),
  C_CreateObject: call(20, 'uaA', 'u'),
  C_CopyObject: call(21, 'uuaA', 'u'),
  C_DestroyObject: call(22, 'uu', ''),
  C_GetObjectSize: call(23, 'uu', 'u'),
  C_GetAttributeValue: call(24, 'uufA', 'aAu'),
  C_SetAttributeValue: call(25, 'uuaA', ''),
  C_FindObjectsInit: call(26, 'uaA', ''),
  C_FindObjects: call(27, 'ufu', 'au'),
  C_FindObjectsFinal: call(28, 'u', ''),
  C_EncryptInit: call(29, 'uMu', '', { added: 'aP' }),
  C_Encrypt: call(30, 'uayfy', 'ay'),
  C_EncryptUpdate: call(31, 'uayfy', 'ay'),
  C_EncryptFinal: call(32, 'ufy', 'ay'),
  C_DecryptInit: call(33, 'uMu', ''),
  C_Decrypt: call(34, 'uayfy', 'ay'),
  C_DecryptUpdate: call(35, 'uayfy', 'ay'),
  C_DecryptFinal: call(36, 'ufy', 'ay'),
  C_DigestInit: call(37, 'uM', ''),
  C_Digest: call(38, 'uayfy', 'ay'),
  C_DigestUpdate: call(39, 'uay', ''),
  C_DigestKey: call(40, 'uu', ''),
  C_DigestFinal: call(41, 'ufy', 'ay'),
  C_SignInit: call(42, 'uMu', ''),
  C_Sign: call(43, 'uayfy', 'ay'),
  C_SignUpdate: call(44, 'uay', ''),
  C_SignFinal: call(45, 'ufy', 'ay'),
  C_SignRecoverInit: call(46, 'uMu', ''),
  C_SignRecover: call(47, 'uayfy', 'ay'),
  C_VerifyInit: call(48, 'uMu', ''),
  C_Verify: call(49, 'uayay', ''),
  C_VerifyUpdate: call(50, 'uay', ''),
  C_VerifyFinal: call(51, 'uay', ''),
  C_VerifyRecoverInit: call(52, 'uMu', ''),
  C_VerifyRecover: call(53, 'uayfy', 'ay'),
  C_DigestEncryptUpdate: call(54, 'uayfy', 'ay'),
  C_DecryptDigestUpdate: call(55, 'uayfy', 'ay'),
  C_SignEncryptUpdate: call(56, 'uayfy', 'ay'),
  C_DecryptVerifyUpdate: call(57, 'uayfy', 'ay'),
  C_GenerateKey: call(58, 'uMaA', 'u'),
  C_GenerateKeyPair: call(59, 'uMaAaA', 'uu'),
  C_WrapKey: call(60, 'uMuufy', 'ay', { added: 'aP' }),
  C_UnwrapKey: call(61, 'uMuayaA', 'u'),
  C_DeriveKey: call(62, 'uMuaA', 'u'),
  C_SeedRandom: call(63, 'uay', ''),
  C_GenerateRandom: call(64, 'ufy', 'ay'),
  C_WaitForSlotEvent: call(65, 'u', 'u'),
  C_LoginUser: call(66, 'uuayay', ''),
  C_SessionCancel: call(67, 'uu', ''),
  C_MessageEncryptInit: call(68, 'uMu', ''),
  C_EncryptMessage: call(69, 'uayayayfy', 'ay'),
  C_EncryptMessageBegin: call(70, 'uayay', ''),
  C_EncryptMessageNext: call(71, 'uayayfyu', 'ay'),
  C_MessageEncryptFinal: call(72, 'u', ''),
  C_MessageDecryptInit: call(73, 'uMu', ''),
  C_DecryptMessage: call(74, 'uayayayfy', 'ay'),
  C_DecryptMessageBegin: call(75, 'uayay', ''),
  C_DecryptMessageNext: call(76, 'uayayfyu', 'ay'),
  C_MessageDecryptFinal: call(77, 'u', ''),
  C_MessageSignInit: call(78, 'uMu', ''),
  C_SignMessage: call(79, 'uayayfy', 'ay'),
  C_SignMessageBegin: call(80, 'uay', ''),
  C_SignMessageNext: call(81, 'uayayyfy', 'ay'),
  C_MessageSignFinal: call(82, 'u', ''),
  C_MessageVerifyInit: call(83, 'uMu', ''),
  C_VerifyMessage: call(84, 'uayayay', ''),
  C_VerifyMessageBegin: call(85, 'uay', ''),
  C_VerifyMessageNext: call(86, 'uayayay', ''),
  C_MessageVerifyFinal: call(87, 'u', ''),
  C_InitToken2: call(88, 'uays', '', { sizes: [32] }),
  C_DeriveKey2: call(89, 'uMuaA', 'uPu'),
  C_DirectUse: DIRECT_USE,
  C_LocalAnswer: LOCAL_ANSWER,
  C_HasLogin: HAS_LOGIN,
  C_EndOperation: END_OPERATION,
  C_HasFaults: HAS_FAULTS,
  C_ExtractKey: EXTRACT_KEY,
  C_DeriveSecret: DERIVE_SECRET,
  ...CALLS_OF_3_2,
} as const;

export type P11CallName = keyof typeof P11_CALLS;

/** The calls that an HSM accepts directly: single-part operations, with their Inits. */
export const SINGLE_PART_CALLS = {
  C_Encrypt: { init: 'C_EncryptInit', purpose: 'encrypt' },
  C_Decrypt: { init: 'C_DecryptInit', purpose: 'decrypt' },
  C_Sign: { init: 'C_SignInit', purpose: 'sign' },
  C_Verify: { init: 'C_VerifyInit', purpose: 'verify' },
} as const;

/** The calls that run a whole operation after its Init, and their kinds of operation. */
export const OPERATION_KINDS = {
  C_Encrypt: 'encrypt',
  C_Decrypt: 'decrypt',
  C_Digest: 'digest',
  C_Sign: 'sign',
  C_Verify: 'verify',
} as const;

export type OperationCall = keyof typeof OPERATION_KINDS;

/** Names the operation of which a call is a step: C_Sign for C_SignUpdate, for example. */
export function findOperation(id: number): OperationCall | undefined {
  const name = findCallById(id)?.name.replace(/(?:Signature)?(?:Update|Final)?$/, '') ?? '';
  return Object.hasOwn(OPERATION_KINDS, name) ? (name as OperationCall) : undefined;
}

/** Calls whose first argument is not a session. They need not wait for other calls. */
export const CALLS_WITHOUT_SESSION: ReadonlySet<P11CallName> = new Set<P11CallName>([
  'C_Initialize',
  'C_Finalize',
  'C_GetInfo',
  'C_GetSlotList',
  'C_GetSlotInfo',
  'C_GetTokenInfo',
  'C_GetMechanismList',
  'C_GetMechanismInfo',
  'C_InitToken',
  'C_InitToken2',
  'C_OpenSession',
  'C_CloseAllSessions',
  'C_WaitForSlotEvent',
  'C_LocalAnswer',
  'C_HasFaults',
]);

/** The calls that are audited. As in a real HSM, cryptographic uses of keys are not. */
export const MANAGEMENT: ReadonlySet<P11CallName> = new Set<P11CallName>([
  'C_InitToken',
  'C_InitToken2',
  'C_InitPIN',
  'C_SetPIN',
  'C_CreateObject',
  'C_CopyObject',
  'C_DestroyObject',
  'C_SetAttributeValue',
  'C_GenerateKey',
  'C_GenerateKeyPair',
  'C_WrapKey',
  'C_UnwrapKey',
  'C_DeriveKey',
  'C_DeriveKey2',
  'C_DeriveSecret',
  'C_ExtractKey',
  'C_EncapsulateKey',
  'C_DecapsulateKey',
]);

/** The values of a call's request, in the order of its signature. */
export type P11Args<N extends P11CallName> = ValuesOf<
  TokensOf<(typeof P11_CALLS)[N]['request']>,
  RequestValues
>;

/**
 * The values of a call's reply, in the order of its signature. The optional ones are sent only in
 * the dialect of Keyspan's module.
 */
export type P11Values<N extends P11CallName> = [
  ...ValuesOf<TokensOf<(typeof P11_CALLS)[N]['response']>, ReplyValues>,
  ...Partial<ValuesOf<TokensOf<(typeof P11_CALLS)[N]['added']>, ReplyValues>>,
];

/** A call with parsed signatures. */
export interface P11Call {
  readonly name: P11CallName;
  readonly id: number;
  readonly request: string;
  readonly since: P11Version;
  readonly requestFields: readonly P11RequestField[];
  readonly reply: P11ReplyFormat;
  /** the reply in the dialect of Keyspan's module */
  readonly ownReply: P11ReplyFormat;
}

/** The format of a reply. */
export interface P11ReplyFormat {
  readonly signature: string;
  readonly fields: readonly P11ReplyField[];
}

/**
 * Parses a signature. Tokens have two letters if the first is `a` (array) or `f` (to be filled).
 */
function parseSignature(signature: string, sizes: readonly number[]): Field<string>[] {
  const tokens = signature.match(/[af]?./g) ?? [];
  let texts = 0;
  return tokens.map((token) => {
    if (token !== 's') return { token, size: 0 };
    texts += 1;
    return { token, size: sizes[texts - 1] ?? 0 };
  });
}

const BY_ID: P11Call[] = [];
const BY_NAME = new Map<P11CallName, P11Call>();

for (const name of Object.keys(P11_CALLS) as P11CallName[]) {
  const { id, request, response, added, since, sizes } = P11_CALLS[name];
  const toReplyFormat = (signature: string): P11ReplyFormat => ({
    signature,
    fields: parseSignature(signature, sizes) as P11ReplyField[],
  });
  const reply = toReplyFormat(response);
  const ownReply = added === '' ? reply : toReplyFormat(response + added);
  const requestFields = parseSignature(request, sizes) as P11RequestField[];
  const known = { name, id, request, since, requestFields, reply, ownReply };
  BY_ID[id] = known;
  BY_NAME.set(name, known);
}

export function callNamed(name: P11CallName): P11Call {
  return BY_NAME.get(name) as P11Call;
}

/** The call with this number; undefined if unknown. */
export function findCallById(id: number): P11Call | undefined {
  return BY_ID[id];
}
