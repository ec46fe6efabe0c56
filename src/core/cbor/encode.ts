import {
  BIG_INTEGER_TAG,
  BIG_NEGATIVE_TAG,
  DEPTH_MAX,
  MAJOR,
  SIMPLE,
  TIME_TAG,
  UINT32,
} from './format.js';

const SCRATCH_BYTES = 32_768;
/** spare capacity for a head and small items, which are written without a bounds check */
const MARGIN_BYTES = 16;
/** Strings up to this length are first tried as ASCII, which avoids a call into native code. */
const ASCII_MAX_CHARS = 96;
const SHORT_BYTES = 32;

/** A number that is written with the tag of a time. */
export class CborTime {
  /** since 1970 */
  readonly seconds: number;

  constructor(seconds: number) {
    this.seconds = seconds;
  }
}

/**
 * Encodes items into an internal buffer, which the next item overwrites. Callers copy each item to
 * their output buffer, so encoding allocates nothing.
 */
export class CborWriter {
  #bytes: Buffer = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #at = 0;

  /** the internal buffer, which starts with the most recently written item */
  get bytes(): Buffer {
    return this.#bytes;
  }

  /**
   * @returns the length of the item in bytes
   * @throws TypeError for functions, symbols, dates and other unsupported values
   */
  write(item: unknown): number {
    // release a buffer that grew for one large item
    if (this.#bytes.length > 8 * SCRATCH_BYTES) this.#bytes = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
    this.#at = 0;
    this.#item(item, 0);
    return this.#at;
  }

  #item(item: unknown, depth: number): void {
    if (this.#at + MARGIN_BYTES > this.#bytes.length) this.#grow(MARGIN_BYTES);
    switch (typeof item) {
      case 'string':
        return this.#text(item);
      case 'number':
        return this.#number(item);
      case 'object':
        return this.#object(item, depth);
      case 'boolean':
        return this.#put(item ? SIMPLE.true : SIMPLE.false);
      case 'undefined':
        return this.#put(SIMPLE.undefined);
      case 'bigint':
        return this.#bigint(item);
      default:
        throw new TypeError(`a ${typeof item} cannot be encoded`);
    }
  }

  #grow(more: number): void {
    const grown = Buffer.allocUnsafeSlow(2 * Math.max(this.#bytes.length, this.#at + more));
    this.#bytes.copy(grown, 0, 0, this.#at);
    this.#bytes = grown;
  }

  #put(byte: number): void {
    this.#bytes[this.#at] = byte;
    this.#at += 1;
  }

  /** Writes the shortest head; `argument` is an integer below 2^53. */
  #head(major: number, argument: number): void {
    const bytes = this.#bytes;
    const first = major << 5;
    if (argument < 24) {
      this.#put(first | argument);
    } else if (argument < 0x1_00) {
      bytes[this.#at] = first | 24;
      bytes[this.#at + 1] = argument;
      this.#at += 2;
    } else if (argument < 0x1_00_00) {
      bytes[this.#at] = first | 25;
      bytes[this.#at + 1] = argument >> 8;
      bytes[this.#at + 2] = argument & 0xff;
      this.#at += 3;
    } else if (argument < UINT32) {
      bytes[this.#at] = first | 26;
      this.#at = bytes.writeUInt32BE(argument, this.#at + 1);
    } else {
      bytes[this.#at] = first | 27;
      bytes.writeUInt32BE(Math.floor(argument / UINT32), this.#at + 1);
      this.#at = bytes.writeUInt32BE(argument % UINT32, this.#at + 5);
    }
  }

  #number(value: number): void {
    if (Number.isSafeInteger(value)) {
      if (value >= 0) this.#head(MAJOR.uint, value);
      else this.#head(MAJOR.negative, -1 - value);
      return;
    }
    this.#put(SIMPLE.float64);
    this.#at = this.#bytes.writeDoubleBE(value, this.#at);
  }

  #bigint(value: bigint): void {
    const isNegative = value < 0n;
    const rest = isNegative ? -1n - value : value;
    if (rest <= 0xffff_ffff_ffff_ffffn) {
      this.#put(((isNegative ? MAJOR.negative : MAJOR.uint) << 5) | 27);
      this.#at = this.#bytes.writeBigUInt64BE(rest, this.#at);
      return;
    }
    const hex = rest.toString(16);
    this.#head(MAJOR.tag, isNegative ? BIG_NEGATIVE_TAG : BIG_INTEGER_TAG);
    this.#blob(Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex'));
  }

  #text(text: string): void {
    const { length } = text;
    if (length <= ASCII_MAX_CHARS && this.#ascii(text, length)) return;
    const size = Buffer.byteLength(text, 'utf8');
    this.#head(MAJOR.text, size);
    if (this.#at + size + MARGIN_BYTES > this.#bytes.length) this.#grow(size + MARGIN_BYTES);
    this.#at += this.#bytes.write(text, this.#at, 'utf8');
  }

  /** @returns false, without writing anything, if the string is not all ASCII */
  #ascii(text: string, length: number): boolean {
    const start = this.#at;
    if (start + length + MARGIN_BYTES > this.#bytes.length) this.#grow(length + MARGIN_BYTES);
    this.#head(MAJOR.text, length);
    const bytes = this.#bytes;
    let at = this.#at;
    for (let i = 0; i < length; i += 1) {
      const unit = text.charCodeAt(i);
      if (unit > 0x7f) {
        this.#at = start;
        return false;
      }
      bytes[at] = unit;
      at += 1;
    }
    this.#at = at;
    return true;
  }

  #blob(blob: Uint8Array): void {
    const { length } = blob;
    this.#head(MAJOR.bytes, length);
    if (this.#at + length + MARGIN_BYTES > this.#bytes.length) this.#grow(length + MARGIN_BYTES);
    if (length > SHORT_BYTES) {
      this.#bytes.set(blob, this.#at);
    } else {
      const bytes = this.#bytes;
      const at = this.#at;
      for (let i = 0; i < length; i += 1) bytes[at + i] = blob[i] as number;
    }
    this.#at += length;
  }

  #object(item: object | null, depth: number): void {
    if (item === null) return this.#put(SIMPLE.null);
    if (depth >= DEPTH_MAX) throw new TypeError('the nesting is too deep');
    if (item instanceof Uint8Array) return this.#blob(item);
    if (Array.isArray(item)) {
      this.#head(MAJOR.list, item.length);
      for (const one of item) this.#item(one, depth + 1);
      return;
    }
    if (item instanceof Map) return this.#entries([...item], depth);
    if (item instanceof CborTime) {
      this.#head(MAJOR.tag, TIME_TAG);
      return this.#number(item.seconds);
    }
    if (!isRecord(item)) throw new TypeError('this kind of object cannot be encoded');
    this.#fields(item as Record<string, unknown>, depth);
  }

  #fields(item: Readonly<Record<string, unknown>>, depth: number): void {
    const own = Object.keys(item);
    this.#head(MAJOR.map, own.length);
    for (const name of own) {
      this.#text(name);
      this.#item(item[name], depth + 1);
    }
  }

  #entries(entries: readonly (readonly [unknown, unknown])[], depth: number): void {
    this.#head(MAJOR.map, entries.length);
    for (const [name, value] of entries) {
      if (typeof name === 'string') this.#text(name);
      else if (Number.isSafeInteger(name)) this.#number(name as number);
      else throw new TypeError('a map key is neither a string nor an integer');
      this.#item(value, depth + 1);
    }
  }
}

/**
 * Whether an object is a plain object or an instance of an application class, as opposed to a
 * built-in type.
 */
function isRecord(item: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(item);
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.prototype.toString.call(item) === '[object Object]';
}

const writer = new CborWriter();

/**
 * Encodes one item into a new buffer.
 * @throws TypeError for unsupported values, like `CborWriter.write`
 */
export function encodeCborItem(item: unknown): Buffer {
  const length = writer.write(item);
  const copy = Buffer.allocUnsafe(length);
  writer.bytes.copy(copy, 0, 0, length);
  return copy;
}
