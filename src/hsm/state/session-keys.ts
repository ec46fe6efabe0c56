import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { destroyObject } from '../token/objects.js';
import type { Handle, Token } from '../token/token.js';
import type { KeyRecord } from '../authority/records.js';

/** A key that exists only on this HSM, until its session ends. */
export interface SessionKey {
  readonly session: number;
  record: KeyRecord;
  /** for keys that are session objects */
  readonly handle?: Handle | undefined;
  /** for other keys, as in `SealedKey` */
  readonly blob?: Uint8Array | undefined;
}

/** The session keys of an HSM. */
export class SessionKeys {
  readonly #token: Token;
  readonly #keys = new Map<HsmKeyId, SessionKey>();

  constructor(token: Token) {
    this.#token = token;
  }

  get size(): number {
    return this.#keys.size;
  }

  /** @throws KeyspanError HsmBusy at the limit, after destroying the new key's object */
  add(key: SessionKey): void {
    if (this.#keys.size >= LIMITS.session_keys_max) {
      if (key.handle) destroyObject(this.#token, key.handle);
      const message = `an HSM holds at most ${LIMITS.session_keys_max} session keys`;
      const holdsMost = [...this.of(key.session)].length > this.#keys.size / 2;
      const kind = holdsMost ? 'hsm-full' : 'hsm-full-for-now';
      throw new KeyspanError('HsmBusy', message, withKind(kind));
    }
    this.#keys.set(key.record.id, key);
  }

  /** A key of this session. */
  get(session: number, id: HsmKeyId): SessionKey | undefined {
    const key = this.#keys.get(id);
    return key?.session === session ? key : undefined;
  }

  *of(session: number): Generator<SessionKey> {
    for (const key of this.#keys.values()) if (key.session === session) yield key;
  }

  delete(session: number, id: HsmKeyId): boolean {
    const key = this.get(session, id);
    if (!key) return false;
    this.#keys.delete(id);
    if (key.handle) destroyObject(this.#token, key.handle);
    return true;
  }

  /** Destroys the keys of a closed session. */
  end(session: number): void {
    if (this.#keys.size === 0) return;
    // deleting from a Map during its iteration is safe
    for (const { record } of this.of(session)) this.delete(session, record.id);
  }
}
