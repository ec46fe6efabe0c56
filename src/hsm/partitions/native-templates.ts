import {
  attributeKind,
  attributeLength,
  type P11Attribute,
  type P11AttributeBuffer,
  type P11Value,
} from '../../protocol/p11/attributes.js';
import { UNAVAILABLE } from '../../protocol/p11/wire.js';
import { WORD_BYTES, type Block, type NativeMemory } from '../token/instances/native-memory.js';

/** CK_ATTRIBUTE has a type, a pointer and a length. */
const ATTRIBUTE_WORDS = 3;
const ATTRIBUTE_BYTES = ATTRIBUTE_WORDS * WORD_BYTES;
const EMPTY = new Uint8Array(0);

/** Writes an array of CK_ATTRIBUTE, and returns its address. */
export function writeTemplate(
  memory: NativeMemory,
  attributes: readonly P11Attribute[],
  isNested = false,
): number {
  const words = attributes.flatMap(({ type, value, length }) => {
    // drop a template inside a nested template, because SoftHSM2 would store its raw pointers
    const given = isNested && attributeKind(type) === 'templates' ? null : value;
    const own = attributeLength(given);
    // an incorrect length is passed on as incorrect, but capped so that it stays within the value's
    // memory
    return [type, writeValue(memory, type, given), Math.min(length ?? own, own + 1)];
  });
  return memory.words(words).address;
}

function writeValue(memory: NativeMemory, type: number, value: P11Value): number {
  if (value === null || value === undefined) return memory.copy(EMPTY);
  if (value instanceof Uint8Array) return memory.copy(value);
  if (typeof value !== 'object') return memory.words([Number(value)]).address;
  if (attributeKind(type) === 'mechanisms') return memory.words(value as number[]).address;
  return writeTemplate(memory, value as P11Attribute[], true);
}

/** An array of CK_ATTRIBUTE with buffers, for C_GetAttributeValue. */
export class AttributeBuffers {
  readonly #array: Block;
  readonly #values: (Block | AttributeBuffers | undefined)[];
  readonly #capacities: number[];

  constructor(memory: NativeMemory, requested: readonly P11AttributeBuffer[], isNested = false) {
    this.#capacities = [];
    this.#values = requested.map(({ type, capacity, nested = [] }) => {
      const isTemplate = !isNested && attributeKind(type) === 'templates';
      this.#capacities.push(isTemplate ? nested.length * ATTRIBUTE_BYTES : capacity);
      if (capacity === 0) return undefined;
      return isTemplate ? new AttributeBuffers(memory, nested, true) : memory.allocate(capacity);
    });
    this.#array = memory.words(
      requested.flatMap(({ type }, i) => [
        type,
        this.#values[i]?.address ?? 0,
        this.#capacities[i] ?? 0,
      ]),
    );
  }

  get address(): number {
    return this.#array.address;
  }

  /** Reads the first `count` attributes after the call has filled them in. */
  read(count = this.#values.length): P11Attribute[] {
    return this.#values.slice(0, count).map((buffer, i) => {
      const type = this.#array.word(i * ATTRIBUTE_WORDS);
      const length = this.#array.word(i * ATTRIBUTE_WORDS + 2);
      if (length === UNAVAILABLE) return { type, value: undefined };
      if (!buffer || length > (this.#capacities[i] ?? 0)) return { type, value: null, length };
      if (buffer instanceof AttributeBuffers) {
        return { type, value: buffer.read(length / ATTRIBUTE_BYTES) };
      }
      return { type, value: readValue(buffer, type, length), length };
    });
  }
}

function readValue(buffer: Block, type: number, length: number): P11Value {
  switch (attributeKind(type)) {
    case 'byte':
      return buffer.bytes(1)[0] !== 0;
    case 'ulong':
      return buffer.word();
    case 'mechanisms':
      return buffer.words(Math.floor(length / WORD_BYTES));
    case 'templates':
      return null;
    case 'bytes':
    case 'date':
      return buffer.bytes(length);
  }
}
