import { isAccount, rootArn } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { StoredAccessKeys } from './access-keys.js';
import type { AccessKey, AccessKeys, Signer } from './credentials.js';
import { parsePrincipal } from '../principal.js';
import type { Sessions } from './sessions.js';

/** Looks up any caller's credentials: stored access keys, and sessions by their tokens. */
export class CallerKeys implements AccessKeys {
  readonly #stored: StoredAccessKeys;
  readonly #sessions: Sessions;

  constructor(stored: StoredAccessKeys, sessions: Sessions) {
    this.#stored = stored;
    this.#sessions = sessions;
  }

  find(id: string, token?: string): AccessKey | undefined {
    // only temporary keys have a token, and they are invalid without it
    return token === undefined ? this.#stored.find(id) : this.#sessions.find(id, token);
  }
}

/** The access key id of unsigned requests in audit records. */
const UNSIGNED = 'unsigned';

/**
 * Like CallerKeys, but accepts any credentials, for tests that use made-up ones. An unknown access
 * key acts as an account root: of the account that its id names, or else of the installation's
 * account. Unsigned requests act as the installation's root too.
 */
export class PermissiveKeys extends CallerKeys {
  readonly #account: string;
  readonly #unknownKeys = new BoundedMap<AccessKey>(LIMITS.unknown_access_keys_max);
  readonly unsigned: Signer;

  constructor(
    stored: StoredAccessKeys,
    sessions: Sessions,
    own: { readonly account: string; readonly region: string },
  ) {
    super(stored, sessions);
    this.#account = own.account;
    this.unsigned = { key: this.unknownKey(UNSIGNED), region: own.region, token: undefined };
  }

  unknownKey(id: string): AccessKey {
    return this.#unknownKeys.getOrCreate(id, () => {
      const principal = parsePrincipal(rootArn(isAccount(id) ? id : this.#account));
      return { id, secret: new Uint8Array(), principal };
    });
  }
}
