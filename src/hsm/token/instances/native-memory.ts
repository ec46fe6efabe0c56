import koffi from 'koffi';

/** sizeof(CK_ULONG) and sizeof(void *): Keyspan runs on 64-bit little-endian systems. */
export const WORD_BYTES = 8;
const HIGH_WORD = 2 ** 32;
const ARENA_BYTES = 64 * 1024;

/** Zeroed memory that native code can read and write. */
export class Block {
  readonly #buffer: Buffer;
  readonly #start: number;
  readonly address: number;

  constructor(buffer: Buffer, start: number, address: number) {
    this.#buffer = buffer;
    this.#start = start;
    this.address = address;
  }

  /**
   * Reads the word at this index as a signed number, so CK_UNAVAILABLE_INFORMATION is returned as
   * -1.
   */
  word(index = 0): number {
    const at = this.#start + index * WORD_BYTES;
    return this.#buffer.readInt32LE(at + 4) * HIGH_WORD + this.#buffer.readUInt32LE(at);
  }

  words(count: number): number[] {
    return Array.from({ length: count }, (_, index) => this.word(index));
  }

  setWord(index: number, value: number): void {
    const at = this.#start + index * WORD_BYTES;
    this.#buffer.writeUInt32LE(value >>> 0, at);
    this.#buffer.writeUInt32LE(Math.floor(value / HIGH_WORD) >>> 0, at + 4);
  }

  setBytes(bytes: Uint8Array, offset = 0): void {
    this.#buffer.set(bytes, this.#start + offset);
  }

  /** Returns a copy of the first `length` bytes. */
  bytes(length: number): Buffer {
    return Buffer.from(this.#buffer.subarray(this.#start, this.#start + length));
  }
}

const addressOf = (buffer: Buffer): number => Number(koffi.address(buffer));

/** The memory for the arguments of one native call at a time. */
export class NativeMemory implements Disposable {
  readonly #arena = Buffer.alloc(ARENA_BYTES);
  readonly #address = addressOf(this.#arena);
  /**
   * blocks that do not fit in the arena; kept here so that they are not garbage-collected during
   * the call
   */
  readonly #large: Buffer[] = [];
  #used = 0;

  /**
   * Allocates a block. Even an empty block has one readable word, because SoftHSM2 does not check
   * every length.
   */
  allocate(length: number): Block {
    const size = (Math.floor(length / WORD_BYTES) + 1) * WORD_BYTES;
    const start = this.#used;
    if (start + size <= ARENA_BYTES) {
      this.#used += size;
      return new Block(this.#arena, start, this.#address + start);
    }
    const buffer = Buffer.from(new ArrayBuffer(Math.max(size, 128)));
    this.#large.push(buffer);
    return new Block(buffer, 0, addressOf(buffer));
  }

  /** Copies bytes, and returns their address; 0 for `null`. */
  copy(bytes: Uint8Array | null): number {
    if (bytes === null) return 0;
    const block = this.allocate(bytes.length);
    block.setBytes(bytes);
    return block.address;
  }

  /** Allocates a struct whose fields are all numbers or pointers. */
  words(values: readonly number[]): Block {
    const block = this.allocate(values.length * WORD_BYTES);
    for (let i = 0; i < values.length; i += 1) block.setWord(i, values[i] as number);
    return block;
  }

  /** Wipes the memory for the next call. */
  [Symbol.dispose](): void {
    this.#arena.fill(0, 0, this.#used);
    this.#used = 0;
    for (const buffer of this.#large.splice(0)) buffer.fill(0);
  }
}

/**
 * The memory shared by calls on the main thread, which never overlap. Dispose of it after each
 * call.
 */
export const callMemory = new NativeMemory();
