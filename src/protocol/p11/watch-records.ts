// Reads the messages that src/pkcs11/module/watch writes.
import { LIMITS } from '../../core/limits.js';
import { CKR } from '../../core/pkcs11.js';
import { readAttributes, type P11Attribute } from './attributes.js';
import { findCallById, type P11Arg, type P11Call } from './calls.js';
import { readRequest, readText, type P11Request } from './codec.js';
import { RECORD } from './watch.js';
import { P11_DIALECT, P11WireError, UNAVAILABLE, type P11Reader } from './wire.js';

/** A token on which a program has had a session. */
export interface WatchedToken {
  readonly label: string;
  readonly serial: string;
  readonly sessions: number;
  /** CKU_SO or CKU_USER; undefined if nobody is logged in */
  readonly user: number | undefined;
}

/** What the module adds to the record of a call that has failed. */
export interface FailureContext {
  /** whether the error results from an injected loss of the login */
  readonly blamesLogin: boolean;
  /** the CKF_ flags of a refused mechanism; 0 if SoftHSM2 does not have it */
  readonly mechanismFlags: number | undefined;
  /** the session's last Init with a key, without its mechanism's parameter */
  readonly init: P11Request | undefined;
}

/** One call. Its data, outputs and PINs are zeros of the right length. */
export interface CallRecord {
  /** its `refusal` is set if the arguments could not be read */
  readonly request: P11Request;
  readonly rv: number;
  /** the values that a reply would have; undefined if the call returned none */
  readonly values: readonly unknown[] | undefined;
  /** the number of the question that preceded it, or 0 */
  readonly question: number;
  /** the slot of its session */
  readonly slot: number;
  readonly failure: FailureContext | undefined;
  /** see `CALL_NOTE` */
  readonly notes: number;
}

/** A moment in a program's life. */
export interface LifePoint {
  readonly id: string;
  /** how many records it had sent by then; 0 for the parent of a program that was not forked */
  readonly records: number;
}

export const readLifePoint = (reader: P11Reader): LifePoint => ({
  id: [reader.u32(), reader.u32(), reader.u32()].join('-'),
  records: reader.u64(),
});

let shared = Buffer.alloc(0);

/** All records share these bytes, so nothing may write to them. */
function zeros(given: number): Buffer {
  const max = LIMITS.watch_data_max_bytes;
  const length = given < 0 ? max : Math.min(given, max);
  if (length > shared.length) shared = Buffer.alloc(Math.min(2 * length, max));
  return shared.subarray(0, length);
}

const orUndefined = (number: number): number | undefined =>
  number === UNAVAILABLE ? undefined : number;

/** @returns the tokens by slot */
export function readTokens(reader: P11Reader): Map<number, WatchedToken> {
  const tokens = new Map<number, WatchedToken>();
  for (let left = reader.count(8); left > 0; left -= 1) {
    const [slot, label, serial] = [reader.u64(), readText(reader), readText(reader)];
    tokens.set(slot, { label, serial, sessions: reader.u64(), user: orUndefined(reader.u64()) });
  }
  return tokens;
}

/** @throws P11WireError */
export function readCall(reader: P11Reader): P11Call {
  const known = findCallById(reader.u32());
  if (!known) throw new P11WireError('an unknown call');
  return known;
}

const NOTED_CALLS: ReadonlySet<string> = new Set(['C_OpenSession', 'C_EncryptInit', 'C_WrapKey']);

/** @throws P11WireError */
export function readRecord(reader: P11Reader): CallRecord {
  const known = readCall(reader);
  const [rv, question, slot] = [reader.u64(), reader.u32(), reader.u64()];
  const failure = reader.u8() === 0 ? undefined : readFailure(reader);
  const extent = reader.u8();
  const hasArguments = extent !== RECORD.BARE && known.name !== 'C_Initialize';
  const args = hasArguments ? readArguments(reader, known) : [];
  const refusal = extent === RECORD.BARE ? rv : undefined;
  const request = { call: known.name, id: known.id, args, refusal };
  const values = extent === RECORD.WITH_RESULTS ? readResults(reader, known, rv) : undefined;
  const notes = NOTED_CALLS.has(known.name) && reader.left > 0 ? reader.u32() : 0;
  return { request, rv, values, question, slot, failure, notes };
}

function readFailure(reader: P11Reader): FailureContext {
  const [blamesLogin, mechanismFlags] = [reader.u8() !== 0, orUndefined(reader.u64())];
  const [known, type, key] = [findCallById(reader.u32()), reader.u64(), reader.u64()];
  const init = known && { call: known.name, id: known.id, args: [0, { type }, key] };
  return { blamesLogin, mechanismFlags, init };
}

function readInput(reader: P11Reader): Uint8Array {
  const [input, colon] = [zeros(reader.u64()), reader.u8()];
  if (colon === 0) return input;
  const pin = Buffer.alloc(Math.min(input.length, LIMITS.partition_pin_max_bytes), '*');
  pin[colon - 1] = ':'.charCodeAt(0);
  return pin;
}

function readArguments(reader: P11Reader, { id, requestFields }: P11Call): P11Arg[] {
  const inputs: Uint8Array[] = [];
  for (const { token } of requestFields) if (token === 'ay') inputs.push(readInput(reader));
  const request = readRequest(reader.array() ?? zeros(0), P11_DIALECT);
  if (request.id !== id) throw new P11WireError('a record has the arguments of another call');
  return request.args.map((arg, at) => {
    const token = requestFields[at]?.token;
    if (token === 'aA') return (arg as P11Attribute[]).map(fillHidden);
    const input = token === 'ay' ? inputs.shift() : undefined;
    return arg === null ? arg : (input ?? arg);
  });
}

/** A secret value arrives empty, with its real length. */
function fillHidden(attribute: P11Attribute): P11Attribute {
  const { type, value, length } = attribute;
  const isHidden = value instanceof Uint8Array && value.length === 0 && length !== undefined;
  return isHidden ? { type, value: zeros(length) } : attribute;
}

const readNumbers = (reader: P11Reader): number[] =>
  Array.from({ length: reader.count(8) }, () => reader.u64());

function readFilled(reader: P11Reader): P11Attribute[] {
  if (reader.u8() !== 0) return readAttributes(reader).map(fillHidden);
  const [type, length] = [reader.u32(), orUndefined(reader.u64())];
  return [{ type, value: length === undefined ? undefined : null, length }];
}

function readResults(reader: P11Reader, { name, reply }: P11Call, rv: number): unknown[] {
  if (name === 'C_GetAttributeValue') {
    return [Array.from({ length: reader.count(1) }, () => readFilled(reader)).flat(), rv];
  }
  if (name === 'C_GetTokenInfo') return [readText(reader)];
  if (!reply.signature.startsWith('a')) return readNumbers(reader);
  if (reader.u8() === 0) return [reader.u64()];
  if (name === 'C_EncapsulateKey') return [zeros(reader.u64()), reader.u64()];
  return [reply.signature === 'au' ? readNumbers(reader) : zeros(reader.u64())];
}

/** Whether a call that returns this still gives its results, or their lengths. */
export const hasResults = ({ name }: P11Call, rv: number): boolean =>
  rv === CKR.OK ||
  rv === CKR.BUFFER_TOO_SMALL ||
  (name === 'C_GetAttributeValue' &&
    (rv === CKR.ATTRIBUTE_SENSITIVE || rv === CKR.ATTRIBUTE_TYPE_INVALID));
