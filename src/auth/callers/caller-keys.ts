import { isAccount, rootArn } from '../../core/arn.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import { isRoleToken, isSessionKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
import { isEnforced, type EnforcementSettings } from '../enforcement.js';
import { KNOWN_ACCESS_KEY, type StoredAccessKeys } from './access-keys.js';
import { INVALID_TOKEN, type AccessKey, type AccessKeys, type Signer } from './credentials.js';
import { parsePrincipal, type Principal } from '../principal.js';
import { isRoleKeyId, SessionTokenError, type RoleKeys } from './role-keys.js';
import type { Sessions } from './sessions.js';

const SEVERAL_ROLES =
  'runs with different roles share this installation, so the access key "test" can be neither. ' +
  'Take the credentials from the environment, or give the surrounding command no fixed port';

/** Looks up any caller's credentials: stored access keys, those of `--as`, and sessions. */
export class CallerKeys implements AccessKeys {
  readonly #stored: StoredAccessKeys;
  readonly #sessions: Sessions;
  readonly #roleKeys: RoleKeys | undefined;

  constructor(stored: StoredAccessKeys, sessions: Sessions, roleKeys?: RoleKeys) {
    this.#roleKeys = roleKeys;
    this.#stored = stored;
    this.#sessions = sessions;
  }

  find(id: string, token?: string): AccessKey | undefined {
    if (isRoleKeyId(id) && !this.#stored.find(id)) return this.#roleKeys?.find(id, token);
    // a script's set-up may replace the role's access key, and leave its token in the environment
    if (token !== undefined && !isRoleToken(token)) return this.#sessions.find(id, token);
    const key = this.#stored.find(id);
    const role = id === KNOWN_ACCESS_KEY.accessKeyId && this.findRunningRole();
    return key && role ? { ...key, principal: role } : key;
  }

  /** @throws UnrecognizedClientException if several commands are running, as different roles */
  protected findRunningRole(): Principal | undefined {
    const [role, other] = this.#roleKeys?.running ?? [];
    if (other)
      throw new ExplainedError('UnrecognizedClientException', SEVERAL_ROLES, INVALID_TOKEN);
    return role;
  }
}

const isBuiltIn = ({ id, secret }: AccessKey): boolean =>
  id === KNOWN_ACCESS_KEY.accessKeyId &&
  Buffer.from(secret).toString() === KNOWN_ACCESS_KEY.secretAccessKey;

/** The access key id of unsigned requests in audit records. */
export const UNSIGNED = 'unsigned';

const WITHOUT_SESSION: AwsBreach = {
  rule: 'session-token',
  subject: 'a request with an access key from STS has no valid session token',
};

export interface PermissiveSettings extends EnforcementSettings {
  /** the account whose root initially has an access key */
  readonly account: string;
  /** the region assumed for unsigned requests when `auth` is `any` */
  readonly region: string;
  readonly singleAccount?: boolean;
  readonly singleRegion?: boolean;
}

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
  readonly #isSingleAccount: boolean;
  readonly #requiresToken: boolean;
  readonly isSingleRegion: boolean;

  constructor(
    stored: StoredAccessKeys,
    sessions: Sessions,
    own: PermissiveSettings,
    roleKeys?: RoleKeys,
  ) {
    super(stored, sessions, roleKeys);
    this.#account = own.account;
    this.#region = own.region;
    this.#isSingleAccount = own.singleAccount === true;
    this.#requiresToken = isEnforced({ enforcement: own }, WITHOUT_SESSION.rule);
    this.isSingleRegion = own.singleRegion === true;
  }

  /** The built-in key is not verified, because tests pair its id with any secret. */
  override find(id: string, token?: string): AccessKey | undefined {
    const key = super.find(id, token);
    return key && isBuiltIn(key) ? undefined : key;
  }

  get unsigned(): Signer {
    return { key: this.unknownKey(UNSIGNED), region: this.#region, token: undefined };
  }

  /** @throws UnrecognizedClientException for a key of STS, whose program expects a role's limits */
  unknownKey(id: string): AccessKey {
    const key = this.#findSubstitute(id);
    if (!isSessionKeyId(id)) return key;
    if (this.#requiresToken) throw new SessionTokenError(WITHOUT_SESSION, key.principal);
    return { ...key, breach: WITHOUT_SESSION };
  }

  #findSubstitute(id: string): AccessKey {
    const builtIn = id === KNOWN_ACCESS_KEY.accessKeyId && super.find(id);
    if (builtIn) return { ...builtIn, isUnverified: true };
    const role = this.findRunningRole();
    if (role) return { id, secret: new Uint8Array(), principal: role, isUnverified: true };
    return this.#unknownKeys.getOrInsertComputed(id, () => {
      const namesAccount = isAccount(id) && !this.#isSingleAccount;
      const principal = parsePrincipal(rootArn(namesAccount ? id : this.#account));
      return { id, secret: new Uint8Array(), principal, isUnverified: true };
    });
  }
}
