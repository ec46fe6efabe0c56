import { CKR } from '../../core/pkcs11.js';
import {
  readAttributes,
  readAttributeBuffers,
  writeAttributes,
  type P11Attribute,
} from './attributes.js';
import {
  callNamed,
  findCallById,
  type P11Arg,
  type P11CallName,
  type P11CkVersion,
  type P11Call,
  type P11ReplyField,
  type P11RequestField,
  type P11ReplyFormat,
  type P11ReplyValue,
  type P11BufferSize,
  type P11Values,
} from './calls.js';
import { isOpaque, readMechanism, type P11Mechanism } from './mechanism.js';
import {
  P11_DIALECT,
  P11Reader,
  P11WireError,
  P11Writer,
  type P11Version,
  type StockVersion,
} from './wire.js';

/** A decoded request. */
export interface P11Request {
  /** undefined for an unknown call number */
  readonly call: P11CallName | undefined;
  readonly id: number;
  /** in the order of the call's signature: `P11Args` of its name */
  readonly args: readonly P11Arg[];
  /** the CKR_ code to return, when the rest of the arguments could not be decoded */
  readonly refusal?: number | undefined;
}

export const ERROR_ID = 0;

/** An empty buffer, as distinct from NULL, from version 1 on. */
export const EMPTY_BUFFER = 0xffff_ffff;

/**
 * Decodes a request's body. `version` is the negotiated one, on which the encoding of mechanisms
 * depends.
 * @throws P11WireError for malformed data: the connection must be closed
 */
export function readRequest(body: Buffer, version: P11Version): P11Request {
  const reader = new P11Reader(body);
  const id = reader.u32();
  const known = findCallById(id);
  if (known === undefined) return { call: undefined, id, args: [], refusal: undefined };
  reader.expect(known.request);
  const args: P11Arg[] = [];
  const isStock = version !== P11_DIALECT;
  for (const field of known.requestFields) {
    const arg = readArg(reader, field, version);
    args.push(arg);
    if (isStock && field.token === 'M' && arg !== null && isOpaque(arg as P11Mechanism)) {
      return { call: known.name, id, args, refusal: CKR.MECHANISM_INVALID };
    }
  }
  return { call: known.name, id, args, refusal: undefined };
}

/**
 * Decodes the beginning of a request that is over the size limit: its call and its session.
 * @throws P11WireError for malformed data
 */
export function readCutRequest(body: Buffer): P11Request {
  const reader = new P11Reader(body);
  const id = reader.u32();
  const known = findCallById(id);
  if (known) reader.expect(known.request);
  const args = known?.request.startsWith('u') ? [reader.u64()] : [];
  return { call: known?.name, id, args, refusal: CKR.DATA_LEN_RANGE };
}

function readArg(reader: P11Reader, field: P11RequestField, version: P11Version): P11Arg {
  switch (field.token) {
    case 'u':
      return reader.u64();
    case 'ay':
      return readBytesArg(reader);
    case 'fy':
      return decodeBufferSize(reader.u32());
    case 'M':
      return readMechanism(reader, version);
    case 'aA':
      return readAttributes(reader, version);
    case 'fA':
      return readAttributeBuffers(reader, version);
    case 'fu':
      return reader.u32();
    case 'y':
      return reader.u8();
    case 's':
      return readText(reader, field.size);
    case 'z':
      return readText(reader);
  }
}

/** Handles both encodings of a NULL pointer. A length without bytes is ignored. */
function readBytesArg(reader: P11Reader): Uint8Array | null {
  if (reader.u8() !== 0) return reader.array();
  reader.u32();
  return null;
}

function decodeBufferSize(given: number): P11BufferSize {
  if (given === 0) return 'none';
  return given === EMPTY_BUFFER ? 0 : given;
}

/** Decodes a string up to the first NUL, without trailing blanks. */
export function readText(reader: P11Reader, size?: number): string {
  const bytes = reader.array();
  if (size !== undefined && bytes?.length !== size) {
    throw new P11WireError(`a string is not ${size} bytes long`);
  }
  if (bytes === null) return '';
  const nul = bytes.indexOf(0);
  return bytes.toString('utf8', 0, nul === -1 ? bytes.length : nul).replace(/ +$/, '');
}

/** Pads a string with blanks to its size, or truncates it at a character boundary. */
export function writeText(writer: P11Writer, text: string, size: number): void {
  const bytes = Buffer.alloc(size, ' ');
  bytes.write(text);
  writer.array(bytes);
}

/** All versions of p11-kit have the same replies. */
export const ANY_STOCK: StockVersion = 2;

export const getReplyFormat = (known: P11Call, version: P11Version): P11ReplyFormat =>
  version === P11_DIALECT ? known.ownReply : known.reply;

/** Encodes a reply. `code` is the request's code. */
export function writeReply<N extends P11CallName>(
  code: number,
  call: N,
  values: P11Values<N>,
  version: P11Version = ANY_STOCK,
): Buffer {
  const known = callNamed(call);
  const { signature, fields } = getReplyFormat(known, version);
  const writer = new P11Writer(code);
  writer.u32(known.id);
  writer.ascii(signature);
  const given: readonly (P11ReplyValue | undefined)[] = values;
  for (let i = 0; i < fields.length; i += 1) {
    writeValue(writer, fields[i] as P11ReplyField, given[i] as P11ReplyValue);
  }
  return writer.end();
}

/**
 * Encodes a failure, with a CKR_ code other than CKR_OK.
 * @param reason for the JCE provider's exception; sent as the frame's options
 */
export function writeError(code: number, rv: number, reason?: string): Buffer {
  const writer = new P11Writer(code, reason === undefined ? undefined : Buffer.from(reason));
  writer.u32(ERROR_ID);
  writer.ascii('u');
  writer.u64(rv);
  return writer.end();
}

function writeValue(writer: P11Writer, field: P11ReplyField, value: P11ReplyValue): void {
  switch (field.token) {
    case 'u':
      return writer.u64(value as number);
    case 'ay':
      return writeBytes(writer, value as Uint8Array | number);
    case 'au':
      return writeNumbers(writer, value as readonly number[] | number);
    case 'aA':
      return writeAttributes(writer, value as readonly P11Attribute[]);
    case 's':
      return writeText(writer, value as string, field.size);
    case 'v': {
      const { major, minor } = value as P11CkVersion;
      writer.u8(major);
      writer.u8(minor);
      return;
    }
    case 'P':
      if (value !== null) writer.u8(value === true ? 1 : 0);
      return;
    case 'aP':
      return writer.array((value as Uint8Array | null | undefined) ?? null);
  }
}

function writeBytes(writer: P11Writer, value: Uint8Array | number): void {
  if (typeof value === 'number') {
    writer.u8(0);
    // SoftHSM2 reports a negative length for padded ciphertext that is shorter than a block
    writer.u32(value >>> 0);
    return;
  }
  writer.u8(1);
  writer.array(value);
}

function writeNumbers(writer: P11Writer, value: readonly number[] | number): void {
  if (typeof value === 'number') {
    writer.u8(0);
    writer.u32(value);
    return;
  }
  writer.u8(1);
  writer.u32(value.length);
  for (const one of value) writer.u64(one);
}

/** Returns the list if the caller's buffer is large enough, and otherwise its length. */
export const listOrCount = (all: readonly number[], capacity: number): readonly number[] | number =>
  capacity >= all.length && capacity > 0 ? all : all.length;
