import { createHmac } from 'node:crypto';
import { rootArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { isRoleToken, ROLE_TOKEN_PREFIX } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';
import { actingAs, parsePrincipal, type Principal } from '../principal.js';
import type { AccessKeyPair } from './access-keys.js';
import { INVALID_TOKEN, type AccessKey } from './credentials.js';
import type { Sessions } from './sessions.js';

const PREFIX = 'AKIAKEYSPAN';
const TEMPORARY_PREFIX = 'ASIAKEYSPAN';
/** the account, and then the unique id of the role, user or root */
const KEY_ID = /^A[KS]IAKEYSPAN(\d{12})(\w+)$/;

const WITHOUT_TOKEN = {
  rule: 'session-token',
  subject: "a request with a role's access key has no session token",
} as const satisfies AwsBreach;

const WITH_OTHER_TOKEN = {
  ...WITHOUT_TOKEN,
  subject: "a request with a role's access key has another role's session token",
} as const satisfies AwsBreach;

/** The refusal of the rule `session-token`, which comes before a request has a `Call`. */
export class SessionTokenError extends KeyspanError {
  readonly breach: AwsBreach;
  readonly principal: Principal;

  constructor(breach: AwsBreach, principal: Principal) {
    super('UnrecognizedClientException', INVALID_TOKEN, withKind('session-token'));
    this.breach = breach;
    this.principal = principal;
  }
}

/** Takes the place of the root's unique id in the key of the kits' own clients. */
export const KIT_ID = 'KIT';

export const isRoleKeyId = (id: string): boolean => KEY_ID.test(id);
export const isKitKeyId = (id: string): boolean => KEY_ID.exec(id)?.[2] === KIT_ID;

type RoleKey = AccessKey & { readonly token: string | undefined };
type Holders = readonly { readonly id: string; readonly arn: string }[];

interface RoleKeysOptions {
  readonly secret: Uint8Array;
  readonly sessions: Sessions;
  /** whether the rule `session-token` is enforced */
  readonly requiresToken: boolean;
  readonly directory: {
    findId(principal: Principal): string | undefined;
    roles(account: string): Holders;
    users(account: string): Holders;
  };
}

/**
 * The access keys of `--as`. A program cannot refresh its environment variables, so unlike sessions
 * they never expire. Nothing is stored: the id names the principal, and the secret is derived from
 * the id. Such a key therefore works on every machine and after a restart.
 */
export class RoleKeys {
  readonly #options: RoleKeysOptions;
  readonly #known = new BoundedMap<RoleKey>(LIMITS.session_cache_max);
  /** the different roles and users as which commands are running */
  running: readonly Principal[] = [];

  constructor(options: RoleKeysOptions) {
    this.#options = options;
  }

  issue({ account }: Principal, uniqueId: string): AccessKeyPair {
    const accessKeyId = PREFIX + account + uniqueId;
    return { accessKeyId, secretAccessKey: this.#deriveSecret(accessKeyId) };
  }

  /** For a role: a key that is meant to be used with its token. */
  issueTemporary({ account, type }: Principal, uniqueId: string) {
    if (type !== 'Role') return undefined;
    const accessKeyId = TEMPORARY_PREFIX + account + uniqueId;
    const secretAccessKey = this.#deriveSecret(accessKeyId);
    return { accessKeyId, secretAccessKey, sessionToken: this.#deriveToken(accessKeyId) };
  }

  /** @throws UnrecognizedClientException for a wrong token, or once its holder has been deleted */
  find(id: string, token?: string): AccessKey | undefined {
    const key = this.#findKey(id);
    if (!key || token === key.token || (!key.token && isRoleToken(token))) return key;
    // a script may switch to another role's key, and leave the first one's token in the environment
    if (token !== undefined && !isRoleToken(token))
      throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
    const breach = token === undefined ? WITHOUT_TOKEN : WITH_OTHER_TOKEN;
    if (!this.#options.requiresToken) return { ...key, breach };
    throw new SessionTokenError(breach, key.principal);
  }

  #findKey(id: string): RoleKey | undefined {
    const [, account, uniqueId] = KEY_ID.exec(id) ?? [];
    if (account === undefined) return undefined;
    const { directory, sessions } = this.#options;
    const known = this.#known.get(id);
    const isForKit = uniqueId === KIT_ID;
    if (known && (isForKit || directory.findId(known.principal) === uniqueId)) return known;
    const root = { id: isForKit ? KIT_ID : account, arn: rootArn(account) };
    const holders = [root, ...directory.roles(account), ...directory.users(account)];
    const holder = holders.find((one) => one.id === uniqueId);
    if (!holder) throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
    const named = parsePrincipal(holder.arn);
    const principal = named.type === 'Role' ? sessions.withNewSession(actingAs(named)) : named;
    const secret = Buffer.from(this.#deriveSecret(id));
    const token = id.startsWith(TEMPORARY_PREFIX) ? this.#deriveToken(id) : undefined;
    const key: RoleKey = { id, secret, token, principal: { ...principal, isUnderTest: true } };
    this.#known.set(id, key);
    return key;
  }

  #deriveToken(id: string): string {
    return ROLE_TOKEN_PREFIX + this.#deriveSecret(`token ${id}`);
  }

  #deriveSecret(id: string): string {
    return createHmac('sha256', this.#options.secret).update(id).digest('base64').slice(0, 40);
  }
}
