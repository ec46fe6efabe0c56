// The primitives of p11-kit's RPC protocol: big-endian integers and length-prefixed byte arrays. No
// memory is allocated for data that is announced but not present.

/** Malformed data, after which the connection cannot be read further. */
export class P11WireError extends Error {
  override readonly name = 'P11WireError';
}

/** A version of p11-kit's protocol. */
export type StockVersion = 0 | 1 | 2;

/**
 * The version that Keyspan's own module offers. It is version 2, except that mechanisms can carry
 * any parameter, and replies include the token's changes to the parameter. p11-kit's servers reply
 * with version 2 at most.
 */
export const P11_DIALECT = 0x4b;

/**
 * The daemon's answer to that offer in the `softhsm` profile. The messages are the same, but a
 * session has only one operation at a time, and each Init must fail exactly when SoftHSM2's does.
 */
export const P11_STRICT_DIALECT = 0x4c;
/**
 * In place of a version, the module asks with this byte whether to offer the interface of PKCS #11
 * 3.2. The answer is one byte, 1 for yes, and the connection has no other use.
 */
export const P11_HAS_3_2 = 0x4d;

/**
 * In Keyspan's dialect, the size of a buffer when a pointer that the call needs is NULL: the
 * buffer of C_FindObjects, or the length of any other result.
 */
export const NO_POINTER = 0xffff_fffe;

/** The offered or negotiated protocol version, in the byte before the first frame. */
export type P11Version = StockVersion | typeof P11_DIALECT;

/** CK_UNAVAILABLE_INFORMATION (64 one bits). */
export const UNAVAILABLE = -1;

/** Any other 64-bit integer above 2^53, which cannot be a valid handle, size or id. */
export const BEYOND = -2;

/** The length of an absent byte array, as distinct from an empty one. */
const NULL_LENGTH = 0xffff_ffff;
const ARRAY_MAX_BYTES = 0x7fff_ffff;
const WORD = 0x1_0000_0000;

/** Reads a body sequentially. Byte arrays share its memory. */
export class P11Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  /** the position of the next byte */
  get at(): number {
    return this.#at;
  }

  /** the number of unread bytes */
  get left(): number {
    return this.#bytes.length - this.#at;
  }

  /** Moves back to an earlier value of `at`. */
  rewind(at: number): void {
    this.#at = at;
  }

  u8(): number {
    return this.#bytes[this.#skip(1)] ?? 0;
  }

  u32(): number {
    return this.#bytes.readUInt32BE(this.#skip(4));
  }

  /** Returns UNAVAILABLE for 64 one bits, and BEYOND for other values above 2^53. */
  u64(): number {
    const at = this.#skip(8);
    const high = this.#bytes.readUInt32BE(at);
    const low = this.#bytes.readUInt32BE(at + 4);
    if (high < 0x20_0000) return high * WORD + low;
    return high === 0xffff_ffff && low === 0xffff_ffff ? UNAVAILABLE : BEYOND;
  }

  /**
   * Reads the number of items in a list. With at least `itemBytes` each, they must fit into the
   * remaining bytes.
   */
  count(itemBytes: number): number {
    const count = this.u32();
    if (count * itemBytes > this.left) {
      throw new P11WireError(`${count} items do not fit into ${this.left} bytes`);
    }
    return count;
  }

  /** Reads a byte array; `null` if absent. */
  array(): Buffer | null {
    const length = this.u32();
    if (length === NULL_LENGTH) return null;
    if (length >= ARRAY_MAX_BYTES) {
      throw new P11WireError(`invalid byte array length ${length}`);
    }
    const at = this.#skip(length);
    return this.#bytes.subarray(at, at + length);
  }

  /** Reads a byte array that must equal `text`. */
  expect(text: string): void {
    const length = this.u32();
    if (length !== text.length) throw new P11WireError(`a signature is not ${text}`);
    const at = this.#skip(length);
    for (let i = 0; i < length; i += 1) {
      if (this.#bytes[at + i] !== text.charCodeAt(i)) {
        throw new P11WireError(`a signature is not ${text}`);
      }
    }
  }

  /**
   * Skips `count` bytes.
   * @returns their start
   */
  #skip(count: number): number {
    const at = this.#at;
    if (count > this.#bytes.length - at) {
      throw new P11WireError(`${count} bytes are needed, but only ${this.left} are left`);
    }
    this.#at = at + count;
    return at;
  }
}

/** Most frames are smaller, and need only one allocation from Node's pool. */
const FRAME_FIRST_BYTES = 256;

const HEAD_BYTES = 12;

/** Writes a frame: its header, which `end` completes, its options and its body. */
export class P11Writer {
  #bytes = Buffer.allocUnsafe(FRAME_FIRST_BYTES);
  #at = HEAD_BYTES;
  readonly #bodyAt: number;

  /** `code` is the call's number on its connection, from 1 to 2^32 - 1. */
  constructor(code: number, options?: Uint8Array) {
    this.#bytes.writeUInt32BE(code, 0);
    this.#bytes.writeUInt32BE(options?.length ?? 0, 4);
    if (options) this.bytes(options);
    this.#bodyAt = this.#at;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#at] = value;
    this.#at += 1;
  }

  u32(value: number): void {
    this.#reserve(4);
    this.#bytes.writeUInt32BE(value, this.#at);
    this.#at += 4;
  }

  /** Uses two's complement, so that UNAVAILABLE is all ones. */
  u64(value: number): void {
    this.#reserve(8);
    this.#bytes.writeUInt32BE(Math.floor(value / WORD) >>> 0, this.#at);
    this.#bytes.writeUInt32BE(value >>> 0, this.#at + 4);
    this.#at += 8;
  }

  /** Writes bytes without their length. */
  bytes(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
  }

  /** Writes a byte array; `null` writes an absent one. */
  array(value: Uint8Array | null): void {
    if (value === null) {
      this.u32(NULL_LENGTH);
      return;
    }
    this.u32(value.length);
    this.bytes(value);
  }

  /** Writes ASCII text as a byte array. */
  ascii(text: string): void {
    this.u32(text.length);
    this.#reserve(text.length);
    this.#at += this.#bytes.write(text, this.#at, 'latin1');
  }

  /** Returns the finished frame. */
  end(): Buffer {
    this.#bytes.writeUInt32BE(this.#at - this.#bodyAt, 8);
    return this.#bytes.subarray(0, this.#at);
  }

  #reserve(count: number): void {
    const needed = this.#at + count;
    if (needed <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = grown;
  }
}
