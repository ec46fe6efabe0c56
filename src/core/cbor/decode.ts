import { isUtf8 } from 'node:buffer';
import {
  BIG_INTEGER_MAX_BYTES,
  BIG_INTEGER_TAG,
  BIG_NEGATIVE_TAG,
  BREAK,
  DEPTH_MAX,
  FLOAT16,
  FLOAT32,
  FLOAT64,
  INDEFINITE,
  MAJOR,
  MAP_TAG,
  SIMPLE,
  STRINGS_MAX,
  TIME_TAG,
  UINT32,
} from './format.js';

/**
 * Smithy RPC v2 also has times, which are read as seconds since 1970, and strings of indefinite
 * length. Its map keys must be strings.
 */
type Dialect = 'keyspan' | 'smithy';

/**
 * Decodes one item. Byte strings in it share memory with `bytes`.
 * @throws Error when the bytes are not exactly one item of the subset
 */
export function decodeCborItem(bytes: Uint8Array, dialect: Dialect = 'keyspan'): unknown {
  const reader = new Reader(bytes, dialect);
  const item = reader.item(0);
  if (reader.at !== bytes.length) throw new Error('there is more than one item');
  return item;
}

/**
 * A cached map key. Keys are cached by a hash of their bytes, because most messages use the same
 * few.
 */
interface KnownName {
  readonly bytes: Uint8Array;
  readonly name: string;
}
const NAME_SLOTS = 512;
const names: (KnownName | undefined)[] = Array.from({ length: NAME_SLOTS }, () => undefined);

class Reader {
  readonly #bytes: Buffer;
  readonly #isSmithy: boolean;
  #strings = 0;
  at = 0;

  constructor(bytes: Uint8Array, dialect: Dialect) {
    this.#isSmithy = dialect === 'smithy';
    this.#bytes = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  item(depth: number): unknown {
    if (depth > DEPTH_MAX) throw new Error('the nesting is too deep');
    const head = this.#byte();
    const major = head >> 5;
    const info = head & 31;
    switch (major) {
      case MAJOR.uint:
        return this.#argument(info);
      case MAJOR.negative:
        return negative(this.#argument(info));
      case MAJOR.bytes:
        return this.#isSmithy ? this.#string(major, info) : this.#slice(this.#length(info));
      case MAJOR.text:
        return this.#isSmithy
          ? this.#string(major, info).toString('utf8')
          : this.#text(this.#length(info));
      case MAJOR.list:
        return this.#list(info, depth);
      case MAJOR.map:
        return this.#map(info, depth);
      case MAJOR.tag:
        return this.#tagged(this.#length(info), depth);
      default:
        return this.#simple(head, info);
    }
  }

  #byte(): number {
    const byte = this.#bytes[this.at];
    if (byte === undefined) throw endsEarly();
    this.at += 1;
    return byte;
  }

  /**
   * Advances by `length` bytes.
   * @returns the previous offset
   */
  #skip(length: number): number {
    const start = this.at;
    this.at += length;
    if (this.at > this.#bytes.length) throw endsEarly();
    return start;
  }

  #argument(info: number): number | bigint {
    if (info < 24) return info;
    if (info === 24) return this.#byte();
    if (info === 25) return this.#bytes.readUInt16BE(this.#skip(2));
    if (info === 26) return this.#bytes.readUInt32BE(this.#skip(4));
    if (info !== 27) throw new Error("an item's head has an unknown format");
    const start = this.#skip(8);
    const high = this.#bytes.readUInt32BE(start);
    const value = high * UINT32 + this.#bytes.readUInt32BE(start + 4);
    return Number.isSafeInteger(value) ? value : this.#bytes.readBigUInt64BE(start);
  }

  /** Reads a length. One that exceeds the input fails later as a truncated item. */
  #length(info: number): number {
    if (info === INDEFINITE) throw new Error('a length is missing');
    return Number(this.#argument(info));
  }

  #slice(length: number): Buffer {
    const start = this.#skip(length);
    return this.#bytes.subarray(start, this.at);
  }

  #text(length: number): string {
    return decodeText(this.#bytes, this.#skip(length), this.at);
  }

  /** The bytes of a string, which may come in chunks. */
  #string(major: number, info: number): Buffer {
    if (info !== INDEFINITE) return this.#chunk(major, info);
    const chunks: Buffer[] = [];
    while (!this.#isBreak()) {
      const head = this.#byte();
      if (head >> 5 !== major) throw new Error('a string has a chunk of another type');
      chunks.push(this.#chunk(major, head & 31));
    }
    return Buffer.concat(chunks);
  }

  /** Decoding would replace invalid bytes, so that different strings became equal. */
  #chunk(major: number, info: number): Buffer {
    this.#strings += 1;
    if (this.#strings > STRINGS_MAX) throw new Error('there are too many strings');
    const chunk = this.#slice(this.#length(info));
    if (major === MAJOR.text && !isUtf8(chunk)) throw notUtf8();
    return chunk;
  }

  #list(info: number, depth: number): unknown[] {
    const items: unknown[] = [];
    if (info === INDEFINITE) {
      while (!this.#isBreak()) items.push(this.item(depth + 1));
    } else {
      // each item takes at least one byte, so a wrong count fails at the end of the input
      for (let left = this.#length(info); left > 0; left -= 1) items.push(this.item(depth + 1));
    }
    return items;
  }

  #map(info: number, depth: number): Record<string, unknown> {
    const fields: Record<string, unknown> = {};
    if (info === INDEFINITE) {
      while (!this.#isBreak()) this.#field(fields, depth + 1);
    } else {
      for (let left = this.#length(info); left > 0; left -= 1) this.#field(fields, depth + 1);
    }
    return fields;
  }

  #isBreak(): boolean {
    if (this.#bytes[this.at] !== BREAK) return false;
    this.at += 1;
    return true;
  }

  #field(fields: Record<string, unknown>, depth: number): void {
    const name = this.#name(depth);
    const value = this.item(depth);
    if (name === '__proto__') {
      const settings = { enumerable: true, configurable: true, writable: true };
      Object.defineProperty(fields, name, { ...settings, value });
    } else {
      fields[name] = value;
    }
  }

  #name(depth: number): string {
    const head = this.#bytes[this.at] ?? 0;
    const length = head & 31;
    const isText = head >> 5 === MAJOR.text;
    if (this.#isSmithy) {
      if (!isText) throw new Error('a map key is not a string');
    } else if (isText && length < 24 && length > 0) {
      this.at += 1;
      return this.#knownName(length);
    }
    const name = this.item(depth);
    if (typeof name !== 'string' && typeof name !== 'number') {
      throw new Error('a map key is not a string');
    }
    return String(name);
  }

  /**
   * Reads a map key through the cache. Unlike values, keys are never secret, so caching them is
   * safe.
   */
  #knownName(length: number): string {
    const start = this.#skip(length);
    const bytes = this.#bytes;
    const first = bytes[start] ?? 0;
    const last = bytes[this.at - 1] ?? 0;
    const slot = (length * 37 + first * 5 + last * 3) % NAME_SLOTS;
    const known = names[slot];
    if (known && holds(bytes, start, known.bytes, length)) return known.name;
    const name = decodeText(bytes, start, this.at);
    names[slot] = { bytes: Uint8Array.prototype.slice.call(bytes, start, this.at), name };
    return name;
  }

  #simple(head: number, info: number): unknown {
    if (head === SIMPLE.false) return false;
    if (head === SIMPLE.true) return true;
    if (head === SIMPLE.null) return null;
    if (head === SIMPLE.undefined) return undefined;
    if (info === FLOAT64) return this.#bytes.readDoubleBE(this.#skip(8));
    if (info === FLOAT32) return this.#bytes.readFloatBE(this.#skip(4));
    if (info === FLOAT16) return float16(this.#bytes.readUInt16BE(this.#skip(2)));
    throw new Error('an unknown simple value');
  }

  #tagged(tag: number, depth: number): unknown {
    const next = this.#bytes[this.at] ?? 0;
    if (tag === TIME_TAG && this.#isSmithy) return this.#time(depth);
    if (tag === MAP_TAG && next >> 5 === MAJOR.map) return this.item(depth);
    const isInteger = tag === BIG_INTEGER_TAG || tag === BIG_NEGATIVE_TAG;
    const isShort = next >> 5 === MAJOR.bytes && (next & 31) <= BIG_INTEGER_MAX_BYTES;
    if (!isInteger || !isShort) throw new Error(`the tag ${tag} is not supported`);
    this.at += 1;
    const digits = this.#slice(next & 31).toString('hex');
    const value = BigInt(`0x0${digits}`);
    return tag === BIG_INTEGER_TAG ? value : -1n - value;
  }

  #time(depth: number): number {
    const isTagged = (this.#bytes[this.at] ?? 0) >> 5 === MAJOR.tag;
    const seconds = isTagged ? undefined : this.item(depth);
    if (typeof seconds !== 'number') throw new Error('a time is not a number');
    return seconds;
  }
}

const endsEarly = (): Error => new Error('the item is truncated');
const notUtf8 = (): Error => new Error('a string is not UTF-8');

/**
 * Node.js replaces invalid bytes with U+FFFD, which would make different strings equal. Only a
 * string with that character needs to be validated, so the others cost almost nothing.
 */
function decodeText(bytes: Buffer, start: number, end: number): string {
  const text = bytes.toString('utf8', start, end);
  if (text.includes('\uFFFD') && !isUtf8(bytes.subarray(start, end))) throw notUtf8();
  return text;
}

function negative(value: number | bigint): number | bigint {
  if (typeof value === 'bigint') return -1n - value;
  const negated = -1 - value;
  return Number.isSafeInteger(negated) ? negated : -1n - BigInt(value);
}

function holds(bytes: Uint8Array, start: number, wanted: Uint8Array, length: number): boolean {
  if (wanted.length !== length) return false;
  for (let i = 0; i < length; i += 1) if (bytes[start + i] !== wanted[i]) return false;
  return true;
}

/** IEEE 754 binary16, as in RFC 8949, appendix D. */
function float16(bits: number): number {
  const sign = bits & 0x80_00 ? -1 : 1;
  const exponent = (bits >> 10) & 0x1f;
  const fraction = bits & 0x3_ff;
  if (exponent === 0) return sign * fraction * 2 ** -24;
  if (exponent !== 0x1f) return sign * (fraction + 1_024) * 2 ** (exponent - 25);
  return fraction === 0 ? sign * Infinity : NaN;
}
