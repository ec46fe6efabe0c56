import { CKF, CKR } from '../../core/pkcs11.js';
import type { TraceFields, TraceValue } from '../../protocol/keyspan/pkcs11-trace.js';
import type { P11Attribute, P11AttributeBuffer } from '../../protocol/p11/attributes.js';
import {
  CALLS_WITHOUT_SESSION,
  callNamed,
  type P11Arg,
  type P11CallName,
  type P11RequestField,
} from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { nameAttribute, nameMechanism, nameUser } from '../../protocol/p11/names.js';
import type { CallResult } from '../server/application.js';
import { returnValue } from '../server/failure.js';
import {
  describeLength,
  describeList,
  describeParameter,
  describeTemplate,
  describeText,
} from './describe-values.js';

type NamesByCall = { readonly [N in P11CallName]?: string };

/**
 * The names of the arguments that follow the session, for calls where `DEFAULT_NAMES` do not fit.
 * `-` hides an argument.
 */
const ARGUMENT_NAMES: NamesByCall = {
  C_Initialize: '- - -',
  C_GetSlotList: 'tokenPresent',
  C_GetSlotInfo: 'slot',
  C_GetTokenInfo: 'slot',
  C_GetMechanismList: 'slot',
  C_GetMechanismInfo: 'slot mechanism',
  C_InitToken: 'slot - label',
  C_InitToken2: 'slot - label',
  C_OpenSession: 'slot readWrite',
  C_CloseAllSessions: 'slot',
  C_WaitForSlotEvent: 'flags',
  C_InitPIN: '-',
  C_SetPIN: '- -',
  C_Login: 'user -',
  C_LoginUser: 'user - -',
  C_SetOperationState: 'state encryptionKey authenticationKey',
  C_CopyObject: 'object',
  C_DestroyObject: 'object',
  C_GetObjectSize: 'object',
  C_GetAttributeValue: 'object',
  C_SetAttributeValue: 'object',
  C_Verify: 'data signature',
  C_VerifyFinal: 'signature',
  C_GenerateKeyPair: 'mechanism publicTemplate privateTemplate',
  C_WrapKey: 'mechanism wrappingKey key',
  C_UnwrapKey: 'mechanism unwrappingKey wrappedKey',
  C_SessionCancel: 'flags',
  C_EncryptMessage: 'parameter associatedData',
  C_EncryptMessageBegin: 'parameter associatedData',
  C_EncryptMessageNext: 'parameter data buffer flags',
  C_DecryptMessage: 'parameter associatedData',
  C_DecryptMessageBegin: 'parameter associatedData',
  C_DecryptMessageNext: 'parameter data buffer flags',
  C_SignMessage: 'parameter',
  C_SignMessageBegin: 'parameter',
  C_SignMessageNext: 'parameter data isLast',
  C_VerifyMessage: 'parameter data signature',
  C_VerifyMessageBegin: 'parameter',
  C_VerifyMessageNext: 'parameter data signature',
  C_ExtractKey: 'key',
  C_DecapsulateKey: 'mechanism key template ciphertext',
  C_VerifySignatureInit: 'mechanism key signature',
  C_GetSessionValidationFlags: 'type',
};

const DEFAULT_NAMES: Readonly<Record<P11RequestField['token'], string>> = {
  y: 'flag',
  u: 'key',
  s: 'label',
  z: 'label',
  ay: 'data',
  fy: 'buffer',
  fu: 'buffer',
  aA: 'template',
  fA: 'attributes',
  M: 'mechanism',
};

/** The names of the results that the trace shows, in addition to the length of any output. */
const RESULT_NAMES: NamesByCall = {
  C_GetSlotList: 'slots',
  C_GetTokenInfo: 'label',
  C_OpenSession: 'session',
  C_CreateObject: 'object',
  C_CopyObject: 'object',
  C_GetAttributeValue: 'template',
  C_FindObjects: 'objects',
  C_GenerateKey: 'key',
  C_GenerateKeyPair: 'publicKey privateKey',
  C_UnwrapKey: 'key',
  C_DeriveKey: 'key',
  C_DeriveKey2: '- - key',
  C_DecapsulateKey: 'key',
  C_GetSessionValidationFlags: 'flags',
};

/**
 * Returns the name of the function that the application called, without the suffix `2` that the
 * protocol uses for the second version of some functions.
 */
export const nameFunction = ({ call, id }: P11Request): string =>
  call?.replace(/2$/, '') ?? `function ${id}`;

export function describeArguments({ call, args }: P11Request): TraceFields {
  if (call === undefined) return {};
  const names = ARGUMENT_NAMES[call]?.split(' ') ?? [];
  if (!CALLS_WITHOUT_SESSION.has(call)) names.unshift('session');
  const { requestFields } = callNamed(call);
  const fields: Record<string, TraceValue> = {};
  for (const [i, arg] of args.entries()) {
    const { token } = requestFields[i] as P11RequestField;
    const name = names[i] ?? DEFAULT_NAMES[token];
    if (name === '-') continue;
    fields[name] = describeArgument(name, arg);
    const parameter = token === 'M' ? (arg as P11Mechanism | null)?.parameter : undefined;
    if (parameter) fields['parameter'] = describeParameter(parameter);
  }
  return fields;
}

function describeArgument(name: string, arg: P11Arg): TraceValue {
  if (arg === null || (name === 'buffer' && arg === 'none')) return null;
  if (arg instanceof Uint8Array) return describeLength(arg);
  if (typeof arg === 'string') return describeText(Buffer.from(arg));
  if (typeof arg === 'number') {
    if (name === 'readWrite') return (arg & CKF.RW_SESSION) !== 0;
    if (name === 'user') return nameUser(arg);
    return name === 'mechanism' ? nameMechanism(arg) : arg;
  }
  if ('type' in arg) return nameMechanism(arg.type);
  if (name !== 'attributes') return describeTemplate(arg as readonly P11Attribute[]);
  return describeList(arg as readonly P11AttributeBuffer[], ({ type }) => nameAttribute(type));
}

const hasOutput = (call: P11CallName): boolean => callNamed(call).reply.fields[0]?.token === 'ay';

export function describeResults({ call }: P11Request, { values }: CallResult): TraceFields {
  if (call === undefined || values === undefined) return {};
  const [first, second] = values;
  if (hasOutput(call)) {
    if (typeof first === 'number') return { length: first };
    const output = describeLength(first as Uint8Array);
    return call === 'C_EncapsulateKey' ? { output, key: second as number } : { output };
  }
  const fields: Record<string, TraceValue> = {};
  for (const [i, name] of (RESULT_NAMES[call]?.split(' ') ?? []).entries()) {
    const value = values[i];
    if (name === 'template') fields[name] = describeTemplate(value as P11Attribute[]);
    else if (Array.isArray(value)) fields[name] = describeList(value as number[], Number);
    else if (name === 'slots' || name === 'objects') fields['count'] = value as number;
    else if (name !== '-') fields[name] = value as string | number;
  }
  return fields;
}

/** Determines the return value that the application sees. Some replies only imply it. */
export function findReturnValue({ call, args }: P11Request, result: CallResult): number {
  if (!result.values) return returnValue(result.error) ?? CKR.GENERAL_ERROR;
  const [first, second] = result.values;
  if (call === 'C_GetAttributeValue') return second as number;
  if (call === undefined || typeof first !== 'number') return CKR.OK;
  const { signature } = callNamed(call).reply;
  const capacity = args.at(-1);
  // a reply with a length instead of output means that the buffer was too small, unless the caller
  // passed none to query the length
  const isLength = hasOutput(call) || (signature === 'au' && capacity !== 0);
  const isTooSmall = isLength && typeof capacity === 'number' && capacity < first;
  return isTooSmall ? CKR.BUFFER_TOO_SMALL : CKR.OK;
}
