import { KeyspanError } from '../../../core/errors.js';
import type { Sealer } from '../../../store/sealed.js';
import { SealedTokens } from './sealed-tokens.js';

/** the first byte of the content */
const VERSION = 1;

/** Grant tokens: references to a grant. */
export class GrantTokens {
  readonly #tokens: SealedTokens;

  constructor(sealer: Sealer) {
    this.#tokens = new SealedTokens(sealer, 'kms/grant-token');
  }

  /** @param path the grant's path in the store */
  issue(path: string): string {
    const content = Buffer.concat([Buffer.of(VERSION), Buffer.from(path, 'utf8')]);
    return this.#tokens.issue(content).toString('base64url');
  }

  /** The path of the grant, which may have been deleted. Undefined for an unknown token. */
  find(token: string): string | undefined {
    // this also decodes the standard alphabet, which older tokens use
    const content = this.#tokens.read(Buffer.from(token, 'base64url'));
    return content?.[0] === VERSION ? content.toString('utf8', 1) : undefined;
  }

  /**
   * Like `find`, for a token that the request cannot do without.
   * @throws InvalidGrantTokenException
   */
  read(token: string): string {
    const path = this.find(token);
    if (path !== undefined) return path;
    throw new KeyspanError('InvalidGrantTokenException', undefined, { awsMessage: '' });
  }
}
