import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { MultiPartOperation } from '../token/cryptography/digest.js';

/** A multi-part digest or MAC in progress. */
export interface Stream {
  readonly session: number;
  readonly purpose: 'digest' | 'sign' | 'verify';
  readonly work: MultiPartOperation;
  /** set for MACs, each of which occupies a token session */
  readonly keyId?: HsmKeyId | undefined;
}

/** The multi-part digests and MACs of all sessions. A stream closes with its session. */
export class Streams {
  readonly #streams = new Map<number, Stream>();
  #next = 1;

  get size(): number {
    return this.#streams.size;
  }

  /**
   * @param begin starts the operation, after the limits are checked
   * @throws KeyspanError HsmBusy at a limit
   */
  open(
    about: Pick<Stream, 'session' | 'purpose' | 'keyId'>,
    begin: () => MultiPartOperation,
  ): number {
    const { session } = about;
    const isMac = about.keyId !== undefined;
    const all = [...this.#streams.values()];
    const own = all.filter((one) => one.session === session).length;
    const macs = all.filter((one) => one.keyId !== undefined).length;
    const isFull =
      all.length >= LIMITS.p11_streams_total_max ||
      own >= LIMITS.p11_streams_max ||
      (isMac && macs >= LIMITS.p11_mac_streams_max);
    if (isFull) throw new KeyspanError('HsmBusy', 'too many streams are open');
    const id = this.#next;
    this.#next += 1;
    this.#streams.set(id, { ...about, work: begin() });
    return id;
  }

  /** @throws KeyspanError HsmKeyNotFound if the stream is unknown or belongs to another session */
  get(session: number, id: number): Stream {
    const stream = this.#streams.get(id);
    if (stream?.session === session) return stream;
    throw new KeyspanError('HsmKeyNotFound', 'unknown stream');
  }

  /**
   * Removes and returns a stream.
   * @throws the same errors as `get`
   */
  take(session: number, id: number): Stream {
    const stream = this.get(session, id);
    this.#streams.delete(id);
    return stream;
  }

  /** Closes the streams of a closed session. */
  end(session: number): void {
    for (const [id, stream] of this.#streams) {
      if (stream.session !== session) continue;
      this.#streams.delete(id);
      stream.work.close();
    }
  }
}
