import { CKA } from '../../../../src/core/pkcs11.js';
import { attributeKind } from '../../../../src/protocol/p11/attributes.js';
import type { Random } from './random.js';

/** An argument in the notation of interpreter.c, and a way to get it wrong. */
export interface Argument {
  readonly text: string;
  readonly wrong?: (random: Random) => string;
}

/**
 * Marks a NULL pointer with a length inside a template or parameter. Whether SoftHSM2 follows it
 * and crashes depends on the objects that it meets, so Keyspan always refuses it.
 */
export const DANGLING = '!';
export const NULL = 'n0';

export const word = (value: number): string => `n${BigInt.asUintN(64, BigInt(value)).toString(16)}`;
const pointer = (bytes: Uint8Array): string => `b${Buffer.from(bytes).toString('hex')}`;
export const sized = (bytes: Uint8Array): string => `${pointer(bytes)} ${word(bytes.length)}`;

export const oneOf = (text: string, ...wrong: string[]): Argument => ({
  text,
  wrong: (random) => random.pick(wrong),
});
export const number = (value: number, ...wrong: number[]): Argument =>
  wrong.length === 0 ? { text: word(value) } : oneOf(word(value), ...wrong.map(word));

/** Where the interpreter keeps a handle. */
export type Handle = number;
export const handle = (one: Handle): Argument =>
  oneOf(`h${one.toString(16)}`, 'n7ffffff1', word(-1));
export const newHandle = (one: Handle): Argument => oneOf(`H${one.toString(16)}`, NULL);

export function data(value: Uint8Array | string): Argument {
  const bytes = Buffer.from(value);
  return {
    text: sized(bytes),
    wrong: (random) =>
      random.pick([
        `${NULL} ${word(bytes.length)}`,
        `${NULL} n0`,
        'b n0',
        sized(bytes.subarray(1)),
        sized(random.bytes(random.pick([1, bytes.length, bytes.length + 1, 300]))),
      ]),
  };
}

/**
 * A buffer for a result.
 * @param kind `X` if the result is random, so only its length counts
 */
export function output(buffer: number, size: number, kind: 'O' | 'X' = 'O'): Argument {
  const withSize = (bytes: number): string => `${kind}${buffer}:${bytes.toString(16)}`;
  return oneOf(withSize(size), withSize(0), withSize(7), `x${size.toString(16)} ${NULL}`);
}
export const LENGTH_QUERY = oneOf(`${NULL} [ v0 ]`, `${NULL} ${NULL}`, `${NULL} [ vffff ]`);
/** What an earlier call wrote to a buffer. */
export const result = (buffer: number): Argument => oneOf(`d${buffer}`, 'b n0', `${NULL} n10`);

/** A mechanism's parameter: its bytes, or the words of its struct. */
export type Parameter = Uint8Array | readonly (number | Uint8Array | null)[] | undefined;

function encodeParameter(parameter: Parameter, extraBytes = 0): string {
  if (parameter === undefined) return `${NULL} n0`;
  if (parameter instanceof Uint8Array) {
    return `${pointer(parameter)} ${word(Math.max(0, parameter.length + extraBytes))}`;
  }
  const words = parameter.map((one) => (one instanceof Uint8Array ? pointer(one) : word(one ?? 0)));
  return `[ ${words.join(' ')} ] ${word(words.length * 8 + extraBytes)}`;
}

function damageParameter(random: Random, parameter: Parameter): string {
  if (!Array.isArray(parameter) || random.chance(50)) {
    const resized = encodeParameter(parameter ?? random.bytes(16), random.pick([-8, -1, 1, 8]));
    return random.pick([resized, resized, `${NULL} n0`, 'b n0', `${NULL} n10`]);
  }
  const fields = [...(parameter as (number | Uint8Array | null)[])];
  const at = random.below(fields.length);
  const field = fields[at];
  // a length may only shrink, because its bytes end there
  if (typeof field === 'number') fields[at] = random.pick([0, field >> 1, Math.max(0, field - 1)]);
  else fields[at] = field ? null : new Uint8Array(0);
  return (field instanceof Uint8Array ? DANGLING : '') + encodeParameter(fields);
}

export function mechanism(type: number, parameter?: Parameter): Argument {
  const encode = (one: number, rest: string): string => `[ ${word(one)} ${rest} ]`;
  const own = encodeParameter(parameter);
  return {
    text: encode(type, own),
    wrong: (random) => {
      if (random.chance(65)) return encode(type, damageParameter(random, parameter));
      const unknown = random.pick([0x1043, 0x3ac, 0x7654, 0x8000_1087, -1]);
      return random.pick([NULL, encode(unknown, own)]);
    },
  };
}

export type Value = boolean | number | string | Uint8Array | readonly number[] | Template;
export type Attribute = readonly [type: number, value: Value];
export type Template = readonly Attribute[];

/** Builds a template from the names of attributes. */
export const named = (values: { readonly [N in keyof typeof CKA]?: Value }): Attribute[] =>
  Object.entries(values).map(([name, value]) => [CKA[name as keyof typeof CKA], value]);

function encodeValue([type, value]: Attribute): [pointer: string, length: number] {
  if (typeof value === 'boolean') return [value ? 'b01' : 'b00', 1];
  if (typeof value === 'number') return [`[ ${word(value)} ]`, 8];
  if (typeof value === 'string') return encodeValue([type, Buffer.from(value)]);
  if (value instanceof Uint8Array) return [pointer(value), value.length];
  if (attributeKind(type) === 'templates') {
    return [`[ ${(value as Template).map(encodeAttribute).join(' ')} ]`, value.length * 24];
  }
  return [`[ ${(value as number[]).map(word).join(' ')} ]`, value.length * 8];
}

function encodeAttribute(attribute: Attribute): string {
  const [address, length] = encodeValue(attribute);
  return `${word(attribute[0])} ${address} ${word(length)}`;
}

function damageAttribute(random: Random, attribute: Attribute): string[] {
  const type = word(attribute[0]);
  const own = encodeAttribute(attribute);
  const [address, length] = encodeValue(attribute);
  return random.pick([
    [],
    [],
    [own, own],
    [own, 'n7654 b01 n1'],
    [`${type} ${address} ${word(length + random.pick([1, 3, 7]))}`],
    [`${type} ${address} ${word(length >> 1)}`],
    [`${type} ${address} n0`],
    [`${type} ${NULL} n0`],
    typeof attribute[1] === 'boolean' ? [`${type} bff n1`] : [own],
    [`${type} ${DANGLING}${NULL} ${word(length)}`],
  ]);
}

export function template(attributes: Template): Argument {
  const encode = (all: string[]): string => `[ ${all.join(' ')} ] ${word(all.length)}`;
  const own = attributes.map(encodeAttribute);
  return {
    text: encode(own),
    wrong: (random) => {
      if (own.length === 0 || random.chance(15)) {
        return random.pick([`${NULL} n0`, `${NULL} n1`, encode([])]);
      }
      const at = random.below(own.length);
      const damaged = damageAttribute(random, attributes[at] as Attribute);
      return encode([...own.slice(0, at), ...damaged, ...own.slice(at + 1)]);
    },
  };
}

/** The template of C_GetAttributeValue. A size of `null` asks for the length. */
export function buffers(
  wanted: readonly (readonly [type: number, size: number | null])[],
): Argument {
  const all = wanted.map(([type, size]) => {
    if (size === null) return `${word(type)} ${NULL} v0`;
    const hex = size.toString(16);
    if (attributeKind(type) !== 'templates') return `${word(type)} o${hex} v${hex}`;
    return `${word(type)} [ ${`v0 ${NULL} v0 `.repeat(Math.floor(size / 24))}] v${hex}`;
  });
  return oneOf(`[ ${all.join(' ')} ] ${word(all.length)}`, `${NULL} n0`, `${NULL} n1`, '[ ] n0');
}
