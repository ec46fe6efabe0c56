// The daemon's own work on a token, through a session like an application's.
import type { Partition } from '../../cluster/partitions/partition.js';
import { KeyspanError } from '../../core/errors.js';
import { CKA, CKF, CKR, CKU } from '../../core/pkcs11.js';
import type { TokenContents } from '../../protocol/keyspan/operator.js';
import type { TokenObject } from '../../protocol/keyspan/token-object.js';
import { writeAttributes, type P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11ReplyValue } from '../../protocol/p11/calls.js';
import { readRequest } from '../../protocol/p11/codec.js';
import { nameClass, nameCurve, nameKeyType } from '../../protocol/p11/names.js';
import { RELAYED_CALLS, type RelayedCall } from '../../protocol/p11/relayed-calls.js';
import { P11Failure } from '../failure.js';
import { encodeCall, encodeLogin, encodePinChange, encodeRead } from './encode-call.js';
import { TokenClient, type TokenSession } from './token-client.js';
import type { TokenCall } from './token-session.js';

const REFUSED: ReadonlySet<number> = new Set([CKR.PIN_INCORRECT, CKR.USER_PIN_NOT_INITIALIZED]);

/** What a key may be used for, and how it is protected. */
const KEY_FLAGS = [
  'ENCRYPT',
  'DECRYPT',
  'SIGN',
  'VERIFY',
  'WRAP',
  'UNWRAP',
  'DERIVE',
  'SENSITIVE',
  'ALWAYS_SENSITIVE',
  'EXTRACTABLE',
  'NEVER_EXTRACTABLE',
  'WRAP_WITH_TRUSTED',
  'TRUSTED',
  'ALWAYS_AUTHENTICATE',
  'LOCAL',
  'MODIFIABLE',
  'COPYABLE',
  'DESTROYABLE',
] as const;

/** None of these is secret. */
const SHOWN = [
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.LABEL,
  CKA.ID,
  CKA.PRIVATE,
  CKA.VALUE_LEN,
  CKA.MODULUS,
  CKA.EC_PARAMS,
  ...KEY_FLAGS.map((name) => CKA[name]),
];
/** enough for the modulus of the largest RSA key */
const BUFFER_BYTES = 2_048;

/** Checks whether `pin` is the token's user PIN. */
export const isUserPin = (partition: Partition, pin: Uint8Array): Promise<boolean> =>
  withSession(partition, (session) => logIn(session, pin));

/** Checks whether `pin` is the PIN of the token's security officer. */
export const isSoPin = (partition: Partition, pin: Uint8Array): Promise<boolean> =>
  withSession(
    partition,
    (session) => logIn(session, pin, CKU.SO),
    CKF.SERIAL_SESSION | CKF.RW_SESSION,
  );

/**
 * Lists a token's objects. Private ones need the user's PIN.
 * @returns undefined if the PIN is wrong
 */
export function listObjects(
  partition: Partition,
  { pin, limit }: { readonly pin: Uint8Array | undefined; readonly limit: number },
): Promise<Omit<TokenContents, 'token'> | undefined> {
  return withSession(partition, async (session) => {
    if (pin && !(await logIn(session, pin))) return undefined;
    const handles = await find(session, []);
    const objects: TokenObject[] = [];
    for (const handle of handles.slice(0, limit)) objects.push(...(await read(session, handle)));
    return { objects, total: handles.length };
  });
}

/**
 * Creates all objects, or none.
 * @returns undefined if the PIN is wrong
 * @throws KeyspanError KeyspanRefused
 */
export function createObjects(
  partition: Partition,
  pin: Uint8Array,
  templates: readonly P11Attribute[][],
): Promise<TokenObject[] | undefined> {
  const create = async (session: TokenSession): Promise<TokenObject[] | undefined> => {
    if (!(await logIn(session, pin))) return undefined;
    await refuseTaken(session, templates[0] ?? []);
    const handles: number[] = [];
    try {
      for (const template of templates) {
        const body = encodeCall('C_CreateObject', (writer) => writeAttributes(writer, template));
        const [handle] = await relay(session, body).finally(() => body.fill(0));
        handles.push(handle as number);
      }
    } catch (error) {
      const destroy = encodeCall('C_DestroyObject', (writer) => writer.u64(0));
      for (const handle of handles) await relay(session, destroy, handle);
      if (!(error instanceof P11Failure)) throw error;
      throw new KeyspanError('KeyspanRefused', `The token refused an object: ${error.message}`);
    }
    return templates.map(describeObject);
  };
  return withSession(partition, create, CKF.SERIAL_SESSION | CKF.RW_SESSION);
}

/**
 * Sets the user's PIN.
 * @param login the user with the old PIN, or the security officer
 * @returns false if the PIN of the login is wrong
 */
export function changeUserPin(
  partition: Partition,
  login: { readonly user: number; readonly pin: Uint8Array },
  newPin: Uint8Array,
): Promise<boolean> {
  const change = async (session: TokenSession): Promise<boolean> => {
    if (!(await logIn(session, login.pin, login.user))) return false;
    const body =
      login.user === CKU.SO
        ? encodePinChange('C_InitPIN', [newPin])
        : encodePinChange('C_SetPIN', [login.pin, newPin]);
    // it is refused if the PIN has changed since the login
    return await relayPins(session, body);
  };
  return withSession(partition, change, CKF.SERIAL_SESSION | CKF.RW_SESSION);
}

/** Applications look for a key by its label or its id, and would get either of two. */
async function refuseTaken(
  session: TokenSession,
  template: readonly P11Attribute[],
): Promise<void> {
  for (const [name, wanted] of Object.entries({ label: CKA.LABEL, id: CKA.ID })) {
    const search = template.filter(({ type }) => type === CKA.CLASS || type === wanted);
    if ((await find(session, search)).length === 0) continue;
    const message = `The token already has an object with this ${name}. Give another --${name}.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
}

async function find(session: TokenSession, template: readonly P11Attribute[]): Promise<number[]> {
  const search = encodeCall('C_FindObjectsInit', (writer) => writeAttributes(writer, template));
  await relay(session, search);
  const handles = Array.isArray(session.found) ? session.found.toReversed() : [];
  await relay(session, encodeCall('C_FindObjectsFinal'));
  return handles;
}

async function withSession<T>(
  partition: Partition,
  work: (session: TokenSession) => Promise<T>,
  flags: number = CKF.SERIAL_SESSION,
): Promise<T> {
  const session = await openSession(partition, flags);
  try {
    return await work(session);
  } finally {
    await session.client.close();
  }
}

async function openSession(partition: Partition, flags: number): Promise<TokenSession> {
  let handles = 0;
  const context = { version: 1, newHandle: () => (handles += 1), budget: { bytes: 0 } } as const;
  const client = new TokenClient(partition, context);
  try {
    return await client.open({
      id: 0,
      call: 'C_OpenSession',
      args: [partition.slot, flags],
      body: encodeCall('C_OpenSession', (writer) => writer.u64(flags)),
    });
  } catch (error) {
    await client.close();
    // the token was being initialized, which ends all sessions
    if (client.isOver && partition.info) return await openSession(partition, flags);
    throw error;
  }
}

/** @param object the handle of the object that the call is about */
function relay(session: TokenSession, body: Buffer, object?: number): Promise<P11ReplyValue[]> {
  const { id, call, args } = readRequest(body, 1);
  const request = { id, call, body, args: object ? args.with(1, object) : args } as TokenCall;
  return session.client.relay(session, request, RELAYED_CALLS[request.call] as RelayedCall);
}

async function logIn(
  session: TokenSession,
  pin: Uint8Array,
  user: number = CKU.USER,
): Promise<boolean> {
  const { partition } = session.client;
  const body = encodeLogin(user, pin);
  // this is not an application's attempt, so it must not show in the token's flags
  const { wrongPinFlags } = partition;
  try {
    return await relayPins(session, body);
  } finally {
    partition.wrongPinFlags = wrongPinFlags;
  }
}

/**
 * Relays a request that contains PINs, and wipes it.
 * @returns false if the token refuses a PIN
 */
async function relayPins(session: TokenSession, body: Buffer): Promise<boolean> {
  try {
    await relay(session, body);
    return true;
  } catch (error) {
    if (error instanceof P11Failure && REFUSED.has(error.rv)) return false;
    throw error;
  } finally {
    body.fill(0);
  }
}

/** @returns nothing if an application has destroyed the object since the search */
async function read(session: TokenSession, handle: number): Promise<TokenObject[]> {
  try {
    const [attributes] = await relay(session, encodeRead(SHOWN, BUFFER_BYTES), handle);
    const object = describeObject(attributes as P11Attribute[]);
    if (object.type === undefined) return [object];
    return [{ ...object, attributes: readKeyFlags(attributes as P11Attribute[]) }];
  } catch (error) {
    if (error instanceof P11Failure && error.rv === CKR.OBJECT_HANDLE_INVALID) return [];
    throw error;
  }
}

function describeObject(attributes: readonly P11Attribute[]): TokenObject {
  const values = new Map(attributes.map(({ type, value }) => [type, value]));
  const bytes = (type: number): Buffer => Buffer.from((values.get(type) ?? []) as Uint8Array);
  const [type, length] = [values.get(CKA.KEY_TYPE), values.get(CKA.VALUE_LEN)];
  const [modulus, curve] = [bytes(CKA.MODULUS), bytes(CKA.EC_PARAMS)];
  const bits = typeof length === 'number' ? length * 8 : countBits(modulus);
  const size = curve.length > 0 ? nameCurve(curve) : bits > 0 && `${bits} bits`;
  return {
    class: nameClass(values.get(CKA.CLASS) as number),
    ...(typeof type === 'number' && { type: nameKeyType(type) }),
    ...(size && { size }),
    label: bytes(CKA.LABEL).toString(),
    id: bytes(CKA.ID).toString('hex'),
    isPrivate: values.get(CKA.PRIVATE) === true,
  };
}

/** Leaves out the flags that this class of key does not have. */
function readKeyFlags(attributes: readonly P11Attribute[]): Record<string, boolean> {
  const flags: Record<string, boolean> = {};
  for (const name of KEY_FLAGS) {
    const value = attributes.find(({ type }) => type === CKA[name])?.value;
    if (typeof value === 'boolean') flags[`CKA_${name}`] = value;
  }
  return flags;
}

const countBits = (number: Buffer): number =>
  number.length === 0 ? 0 : BigInt(`0x${number.toString('hex')}`).toString(2).length;
