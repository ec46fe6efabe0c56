import { isAccount, rootArn } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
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
  readonly #unknownKeys = new Map<string, AccessKey>();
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
    const known = this.#unknownKeys.get(id);
    if (known) return known;
    const account = isAccount(id) ? id : this.#account;
    const principal = parsePrincipal(rootArn(account));
    const created = { id, secret: new Uint8Array(), principal };
    if (this.#unknownKeys.size >= LIMITS.unknown_access_keys_max) this.#unknownKeys.clear();
    this.#unknownKeys.set(id, created);
    return created;
  }
}
