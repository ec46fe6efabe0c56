// The client's half of p11-kit's protocol: it writes requests and reads replies.
import { asBuffer } from '../../../src/core/bytes.js';
import { CKR } from '../../../src/core/pkcs11.js';
import {
  attributeKind,
  readAttributes,
  writeAttributes,
  type P11Attribute,
  type P11AttributeBuffer,
} from '../../../src/protocol/p11/attributes.js';
import {
  callNamed,
  findCallById,
  type P11Arg,
  type P11Args,
  type P11CallName,
  type P11ReplyField,
  type P11ReplyValue,
  type P11RequestField,
  type P11BufferSize,
} from '../../../src/protocol/p11/calls.js';
import {
  ANY_STOCK,
  EMPTY_BUFFER,
  ERROR_ID,
  readText,
  getReplyFormat,
  writeText,
} from '../../../src/protocol/p11/codec.js';
import {
  isOpaque,
  NULL_MECHANISM,
  PARAMETER_KINDS,
  type P11Mechanism,
} from '../../../src/protocol/p11/mechanism.js';
import {
  PARAMETER_FORMATS,
  type P11Field,
  type P11Parameter,
  type P11Variant,
} from '../../../src/protocol/p11/parameter.js';
import {
  P11_DIALECT,
  P11Reader,
  P11WireError,
  P11Writer,
  type P11Version,
} from '../../../src/protocol/p11/wire.js';

/** A decoded reply. `values` are only valid if `rv` is CKR_OK. */
export interface P11Reply {
  readonly call: P11CallName | undefined;
  readonly rv: number;
  /** the `P11Values` of the call, in the order of its signature */
  readonly values: readonly P11ReplyValue[];
}

/**
 * Encodes a request as a client of `version` does.
 * @param code the number of the call on its connection, from 1
 */
export function writeRequest<N extends P11CallName>(
  code: number,
  call: N,
  args: P11Args<N>,
  version: P11Version,
): Buffer {
  const { id, request, requestFields } = callNamed(call);
  const writer = new P11Writer(code, CLIENT);
  writer.u32(id);
  writer.ascii(request);
  const values: readonly P11Arg[] = args;
  for (const [i, field] of requestFields.entries()) {
    writeArg(writer, field, values[i] as P11Arg, version);
  }
  return writer.end();
}

/** The name that p11-kit-client.so sends. */
const CLIENT = Buffer.from('client');

function writeArg(
  writer: P11Writer,
  field: P11RequestField,
  arg: P11Arg,
  version: P11Version,
): void {
  switch (field.token) {
    case 'u':
      return writer.u64(arg as number);
    case 'ay':
      return writeBytesArg(writer, arg as Uint8Array | null, version);
    case 'fy':
      return writer.u32(capacityWord(arg as P11BufferSize, version));
    case 'M':
      return writeMechanism(writer, arg as P11Mechanism | null, version);
    case 'aA':
      return writeAttributes(writer, arg as readonly P11Attribute[]);
    case 'fA':
      return writeCapacities(writer, arg as readonly P11AttributeBuffer[], version);
    case 'fu':
      return writer.u32(arg as number);
    case 'y':
      return writer.u8(arg as number);
    case 's':
      return writeText(writer, arg as string, field.size);
    case 'z':
      return writer.array(Buffer.from(arg as string));
  }
}

function writeBytesArg(writer: P11Writer, bytes: Uint8Array | null, version: P11Version): void {
  if (bytes === null && version === 0) {
    writer.u8(0);
    writer.u32(0);
    return;
  }
  writer.u8(1);
  writer.array(bytes);
}

function capacityWord(capacity: P11BufferSize, version: P11Version): number {
  if (capacity === 'none') return 0;
  return capacity === 0 && version > 0 ? EMPTY_BUFFER : capacity;
}

/**
 * Writes the buffers of an attribute list (`fA`), as clients of `version` do. Templates are nested
 * from version 1 on (0.25.4).
 */
export function writeCapacities(
  writer: P11Writer,
  capacities: readonly P11AttributeBuffer[],
  version: P11Version,
): void {
  writer.u32(capacities.length);
  for (const { type, capacity, nested } of capacities) {
    writer.u32(type);
    writer.u32(capacity);
    const nests = version > 0 && capacity !== 0 && attributeKind(type) === 'templates';
    if (nests) writeCapacities(writer, nested ?? [], version);
  }
}

/** Writes a mechanism (`M`) as a client of `version` does. */
export function writeMechanism(
  writer: P11Writer,
  mechanism: P11Mechanism | null,
  version: P11Version,
): void {
  writer.u32(mechanism?.type ?? NULL_MECHANISM);
  if (mechanism === null) return;
  const { type, parameter } = mechanism;
  if (version === P11_DIALECT) {
    writer.u8(parameter ? PARAMETER_FORMATS[parameter.kind].code : 0);
    if (parameter) writeParameter(writer, parameter);
    return;
  }
  if (isOpaque(mechanism)) return;
  const kind = PARAMETER_KINDS.get(type);
  if (kind === undefined) {
    if (version < 2) writer.array(parameter?.kind === 'bytes' ? parameter.bytes : null);
    return;
  }
  if (version >= 2) writer.u8(parameter === undefined ? 0 : 1);
  if (parameter?.kind === kind) {
    writeParameter(writer, parameter);
  } else if (parameter !== undefined || version < 2) {
    throw new TypeError(`mechanism 0x${type.toString(16)} needs a parameter of kind ${kind}`);
  }
}

type Fields = Record<string, unknown>;

export function writeParameter(writer: P11Writer, parameter: P11Parameter): void {
  const { members } = PARAMETER_FORMATS[parameter.kind];
  writeFields(writer, members, parameter);
}

function writeFields(writer: P11Writer, fields: readonly P11Field[], from: object): void {
  for (const field of fields) {
    writeField(writer, field, (from as Fields)[field.name]);
  }
}

function writeField(writer: P11Writer, field: P11Field, value: unknown): void {
  switch (field.as) {
    case 'ulong':
      return writer.u64(value as number);
    case 'flag':
      return writer.u8(value === true ? 1 : 0);
    case 'bytes':
    case 'bytesOrNull':
      return writer.array(value as Uint8Array | null);
    case 'choice':
      return writer.u8(field.of.indexOf(value as string) + 1);
    case 'struct':
      return writeFields(writer, field.of, value as Fields);
    case 'list':
      return writeList(writer, field.of, value as readonly Fields[]);
  }
}

function writeList(
  writer: P11Writer,
  variants: readonly P11Variant[],
  items: readonly Fields[],
): void {
  writer.u32(items.length);
  for (const item of items) {
    const variant = variants.find(({ type }) => type === item['type']);
    if (variant === undefined) throw new TypeError('a parameter has an unknown variant');
    writer.u8(variant.code);
    writeFields(writer, variant.members, item);
  }
}

/**
 * Decodes a reply's body, as a client does.
 * @throws P11WireError
 */
export function readReply(body: Uint8Array, version: P11Version = ANY_STOCK): P11Reply {
  const reader = new P11Reader(asBuffer(body));
  const id = reader.u32();
  if (id === ERROR_ID) {
    reader.expect('u');
    return { call: undefined, rv: reader.u64(), values: [] };
  }
  const known = findCallById(id);
  if (known === undefined) throw new P11WireError(`unknown call id ${id}`);
  const { signature, fields } = getReplyFormat(known, version);
  reader.expect(signature);
  const values = fields.map((field) => readValue(reader, field));
  return { call: known.name, rv: CKR.OK, values };
}

function readValue(reader: P11Reader, field: P11ReplyField): P11ReplyValue {
  switch (field.token) {
    case 'u':
      return reader.u64();
    case 'ay':
      return reader.u8() === 0 ? reader.u32() : (reader.array() ?? new Uint8Array(0));
    case 'au':
      return readNumbers(reader);
    case 'aA':
      return readAttributes(reader);
    case 's':
      return readText(reader, field.size);
    case 'v':
      return { major: reader.u8(), minor: reader.u8() };
    case 'P':
      return reader.left > KEY_BYTES ? reader.u8() !== 0 : null;
    case 'aP':
      return reader.array();
  }
}

/** the size of the value that follows `P`, in the only reply that has such a value */
const KEY_BYTES = 8;

function readNumbers(reader: P11Reader): number[] | number {
  if (reader.u8() === 0) return reader.u32();
  const count = reader.count(8);
  const numbers: number[] = [];
  for (let i = 0; i < count; i += 1) numbers.push(reader.u64());
  return numbers;
}
