import { LIMITS } from '../core/limits.js';

/** The most bytes that UTF-8 needs for one UTF-16 code unit. */
const BYTES_PER_UNIT = 3;

/**
 * A reusable text buffer. Allocating memory for every log write would cost more than formatting the
 * lines.
 */
export class WriteBuffer {
  #bytes: Buffer = Buffer.allocUnsafeSlow(LIMITS.audit_slab_bytes);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** The content since the last reset; valid until the next one. */
  get bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Clears the content, and shrinks a large buffer. */
  reset(): void {
    this.#length = 0;
    if (this.#bytes.length <= LIMITS.audit_slab_kept_bytes) return;
    this.#bytes = Buffer.allocUnsafeSlow(LIMITS.audit_slab_bytes);
  }

  push(text: string): void {
    this.#reserve(text.length * BYTES_PER_UNIT);
    this.#length += this.#bytes.write(text, this.#length, 'utf8');
  }

  /** Appends a range of bytes of another buffer. */
  append(other: WriteBuffer, from: number, to: number): void {
    this.#reserve(to - from);
    this.#length += other.#bytes.copy(this.#bytes, this.#length, from, to);
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#bytes.length * 2));
    larger.set(this.bytes);
    this.#bytes = larger;
  }
}
