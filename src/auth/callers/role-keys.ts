import { createHmac } from 'node:crypto';
import { rootArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { actingAs, parsePrincipal, type Principal } from '../principal.js';
import type { AccessKeyPair } from './access-keys.js';
import { INVALID_TOKEN, type AccessKey } from './credentials.js';
import type { Sessions } from './sessions.js';

const PREFIX = 'AKIAKEYSPAN';
/** the account, and then the unique id of the role, user or root */
const KEY_ID = new RegExp(`^${PREFIX}(\\d{12})(\\w+)$`);

export const isRoleKeyId = (id: string): boolean => KEY_ID.test(id);

type Holders = readonly { readonly id: string; readonly arn: string }[];

interface RoleKeysOptions {
  readonly secret: Uint8Array;
  readonly sessions: Sessions;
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
  readonly #known = new BoundedMap<AccessKey>(LIMITS.session_cache_max);
  /** whom unknown keys act as under `--auth any`, instead of a root */
  fallback: Principal | undefined;
  /** whom the access key `test` acts as, instead of the root */
  testKeyHolder: Principal | undefined;

  constructor(options: RoleKeysOptions) {
    this.#options = options;
  }

  issue({ account }: Principal, uniqueId: string): AccessKeyPair {
    const accessKeyId = PREFIX + account + uniqueId;
    return { accessKeyId, secretAccessKey: this.#deriveSecret(accessKeyId) };
  }

  /** @throws UnrecognizedClientException once its role or user has been deleted */
  find(id: string): AccessKey | undefined {
    const [, account, uniqueId] = KEY_ID.exec(id) ?? [];
    if (account === undefined) return undefined;
    const { directory, sessions } = this.#options;
    const known = this.#known.get(id);
    if (known && directory.findId(known.principal) === uniqueId) return known;
    const root = { id: account, arn: rootArn(account) };
    const holders = [root, ...directory.roles(account), ...directory.users(account)];
    const holder = holders.find((one) => one.id === uniqueId);
    if (!holder) throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
    const named = parsePrincipal(holder.arn);
    const principal = named.type === 'Role' ? sessions.withNewSession(actingAs(named)) : named;
    const secret = Buffer.from(this.#deriveSecret(id));
    const key: AccessKey = { id, secret, principal: { ...principal, isUnderTest: true } };
    this.#known.set(id, key);
    return key;
  }

  #deriveSecret(id: string): string {
    return createHmac('sha256', this.#options.secret).update(id).digest('base64').slice(0, 40);
  }
}
