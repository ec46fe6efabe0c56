import { CKA } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { readRequest } from '../../protocol/p11/codec.js';
import { nameClass, nameKeyType } from '../../protocol/p11/names.js';
import { RELAYED_CALLS, type RelayedCall } from '../../protocol/p11/relayed-calls.js';
import type { P11Version } from '../../protocol/p11/wire.js';
import { encodeRead } from '../softhsm/encode-call.js';
import type { TokenSession } from '../softhsm/token-client.js';
import { describeText } from './describe-values.js';

/** The attributes of an object that help to explain a refusal. None is secret. */
export interface ObjectSummary {
  /** for messages, like `the CKK_AES CKO_SECRET_KEY "backup"` */
  readonly name: string;
  readonly objectClass: number | undefined;
  readonly keyType: number | undefined;
  readonly modulusBytes: number | undefined;
  readonly allowedMechanisms: readonly number[];
  readonly needsTrustedWrapper: boolean;
  readonly needsContextLogin: boolean;
}

const WANTED = [
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.LABEL,
  CKA.ID,
  CKA.LOCAL,
  CKA.VALUE_LEN,
  CKA.EC_PARAMS,
  CKA.MODULUS,
  CKA.ALLOWED_MECHANISMS,
  CKA.WRAP_WITH_TRUSTED,
  CKA.ALWAYS_AUTHENTICATE,
];
const BUFFER_BYTES = 2_048;

export const readObjectSummary = async (
  session: TokenSession,
  handle: number,
  version: P11Version,
): Promise<ObjectSummary> => summarize(await readAttributes(session, handle, version));

/**
 * Reads an object's attributes from SoftHSM2. This does not affect the session's active operation.
 */
export async function readAttributes(
  session: TokenSession,
  handle: number,
  version: P11Version,
): Promise<readonly P11Attribute[]> {
  const call = 'C_GetAttributeValue';
  const body = encodeRead(WANTED, BUFFER_BYTES);
  const request = readRequest(body, version);
  const args = [session.handle, handle, ...request.args.slice(2)];
  const relayed = RELAYED_CALLS[call] as RelayedCall;
  const [attributes] = await session.client.relay(
    session,
    { ...request, call, args, body },
    relayed,
  );
  return attributes as readonly P11Attribute[];
}

function summarize(attributes: readonly P11Attribute[]): ObjectSummary {
  const values = new Map(attributes.map(({ type, value }) => [type, value ?? undefined]));
  const objectClass = values.get(CKA.CLASS) as number | undefined;
  const keyType = values.get(CKA.KEY_TYPE) as number | undefined;
  const label = values.get(CKA.LABEL) as Uint8Array | undefined;
  const words = [
    keyType !== undefined && nameKeyType(keyType),
    objectClass === undefined ? 'object' : nameClass(objectClass),
    label?.length && JSON.stringify(describeText(label)),
  ];
  return {
    name: `the ${words.filter(Boolean).join(' ')}`,
    objectClass,
    keyType,
    modulusBytes: (values.get(CKA.MODULUS) as Uint8Array | undefined)?.length,
    allowedMechanisms: (values.get(CKA.ALLOWED_MECHANISMS) as number[] | undefined) ?? [],
    needsTrustedWrapper: values.get(CKA.WRAP_WITH_TRUSTED) === true,
    needsContextLogin: values.get(CKA.ALWAYS_AUTHENTICATE) === true,
  };
}
