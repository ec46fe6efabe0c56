import { isAccount, rootArn } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { StoredAccessKeys } from './access-keys.js';
import type { AccessKey, AccessKeys, Signer } from './credentials.js';
import { parsePrincipal } from '../principal.js';
import type { RoleKeys } from './role-keys.js';
import type { Sessions } from './sessions.js';

/** Looks up any caller's credentials: stored access keys, those of `--as`, and sessions. */
export class CallerKeys implements AccessKeys {
  readonly #stored: StoredAccessKeys;
  readonly #sessions: Sessions;
  protected readonly roleKeys: RoleKeys | undefined;

  constructor(stored: StoredAccessKeys, sessions: Sessions, roleKeys?: RoleKeys) {
    this.roleKeys = roleKeys;
    this.#stored = stored;
    this.#sessions = sessions;
  }

  find(id: string, token?: string): AccessKey | undefined {
    // only temporary keys have a token, and they are invalid without it
    if (token !== undefined) return this.#sessions.find(id, token);
    return this.#stored.find(id) ?? this.roleKeys?.find(id);
  }
}

/** The access key id of unsigned requests in audit records. */
const UNSIGNED = 'unsigned';

/**
 * Like CallerKeys, but accepts any credentials, for tests that use made-up ones. An unknown access
 * key acts as an account root: of the account that its id names, or else of the installation's
 * account. Unsigned requests act as the installation's root too. While a command runs with `--as`,
 * all of them act as its role instead.
 */
export class PermissiveKeys extends CallerKeys {
  readonly #account: string;
  readonly #unknownKeys = new BoundedMap<AccessKey>(LIMITS.unknown_access_keys_max);
  readonly #region: string;

  constructor(
    stored: StoredAccessKeys,
    sessions: Sessions,
    own: { readonly account: string; readonly region: string },
    roleKeys?: RoleKeys,
  ) {
    super(stored, sessions, roleKeys);
    this.#account = own.account;
    this.#region = own.region;
  }

  get unsigned(): Signer {
    return { key: this.unknownKey(UNSIGNED), region: this.#region, token: undefined };
  }

  unknownKey(id: string): AccessKey {
    const role = this.roleKeys?.fallback;
    if (role) return { id, secret: new Uint8Array(), principal: role };
    return this.#unknownKeys.getOrCreate(id, () => {
      const principal = parsePrincipal(rootArn(isAccount(id) ? id : this.#account));
      return { id, secret: new Uint8Array(), principal };
    });
  }
}
