import { recoverFrom } from '../../../core/fallback.js';
import type { Sealer } from '../../../store/sealed.js';

/**
 * Tokens for callers: encrypted content that only this installation can write and read. They are
 * not stored, and each call returns a different one.
 */
export class SealedTokens {
  readonly #sealer: Sealer;
  readonly #purpose: string;

  /** @param purpose what the tokens are for; tokens issued for another purpose are rejected */
  constructor(sealer: Sealer, purpose: string) {
    this.#sealer = sealer;
    this.#purpose = purpose;
  }

  issue(content: Uint8Array): Buffer {
    return Buffer.from(this.#sealer.seal(content, this.#purpose));
  }

  /**
   * Returns a token's content, or undefined if the token was not issued by this installation, was
   * altered, or has another purpose.
   */
  read(token: Uint8Array): Buffer | undefined {
    return recoverFrom(
      'StoreCorrupt',
      () => Buffer.from(this.#sealer.open(token, this.#purpose)),
      undefined,
    );
  }
}
