import { createHmac, randomBytes, scrypt } from 'node:crypto';
import { asBuffer, equalConstantTime } from '../../core/bytes.js';
import { hasPassed, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { isGeneratedPassword } from '../../core/cryptography/generated-password.js';
import { PASSWORD_COST } from '../../core/cryptography/password-cost.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import type { UserRecord } from './records.js';

const HASH_BYTES = 32;

/** The user's fields that determine how a password is hashed. */
type PasswordOwner = Pick<UserRecord, 'role' | 'random'>;

/** The fields that identify a user's current password. */
type SaltedUser = Pick<UserRecord, 'username' | 'salt'>;

type ScryptParameters = Pick<UserRecord, 'salt' | 'cost'>;

export type PasswordHash = Pick<UserRecord, 'salt' | 'cost' | 'random' | 'hash'>;

/**
 * Passwords that Keyspan generates are not stretched. They cannot be guessed, and stretching them
 * would slow down every start.
 */
const isStretched = ({ role, random }: PasswordOwner): boolean =>
  role !== 'appliance-user' && !random;

/**
 * Hashes passwords with scrypt in other threads, a few at a time. To make later logins fast, it
 * caches an HMAC of each password that it set or verified, using a key generated at boot.
 */
export class Passwords {
  readonly #bootKey = randomBytes(32);
  readonly #verified = new BoundedMap<{ salt: Uint8Array; mac: Buffer }>(LIMITS.hsm_users_max);
  readonly #decoySalt = randomBytes(16);
  readonly #cost: number;
  readonly #queue = new TaskQueue({
    concurrent: LIMITS.hsm_hash_concurrent_max,
    waiting: LIMITS.channel_inflight_max,
    refusal: 'HsmBusy',
  });

  /**
   * @param cost the cost of new hashes; an existing hash is verified with the cost in the user's
   * record
   */
  constructor(cost: number = PASSWORD_COST.max) {
    this.#cost = cost;
  }

  async hash(
    password: string,
    { username, role }: Pick<UserRecord, 'username' | 'role'>,
  ): Promise<PasswordHash> {
    const kind = isGeneratedPassword(password) ? ({ random: true } as const) : {};
    const isCheaper = isStretched({ role, ...kind }) && this.#cost < PASSWORD_COST.max;
    const parameters = { salt: randomBytes(16), ...kind, ...(isCheaper && { cost: this.#cost }) };
    const salted = { username, role, ...parameters };
    const hash = await this.#stretch(password, salted, Infinity);
    this.#verified.set(username, { salt: salted.salt, mac: this.#mac(salted, password) });
    return { ...parameters, hash };
  }

  /**
   * Verifies a user's password. For an unknown user, it takes just as long and returns false.
   * @throws HsmDeadlineExceeded if the deadline passes before the comparison
   */
  async matches(
    user: UserRecord | null,
    password: string,
    deadline: Deadline = Infinity,
  ): Promise<boolean> {
    if (user === null) {
      await this.#scrypt(password, { salt: this.#decoySalt, cost: this.#cost }, deadline);
      return false;
    }
    const mac = this.#mac(user, password);
    const verified = this.#verified.get(user.username);
    if (verified && equalConstantTime(verified.salt, user.salt)) {
      if (equalConstantTime(verified.mac, mac)) return true;
    }
    const hash = await this.#stretch(password, user, deadline);
    const isCorrect = equalConstantTime(hash, user.hash);
    if (isCorrect) this.#verified.set(user.username, { salt: user.salt, mac });
    return isCorrect;
  }

  #mac(user: SaltedUser, password: string): Buffer {
    const hmac = createHmac('sha256', this.#bootKey);
    return hmac.update(asBuffer(user.salt)).update(password, 'utf8').digest();
  }

  async #stretch(
    password: string,
    user: PasswordOwner & ScryptParameters,
    deadline: Deadline,
  ): Promise<Buffer> {
    if (isStretched(user)) return await this.#scrypt(password, user, deadline);
    return createHmac('sha256', asBuffer(user.salt)).update(password, 'utf8').digest();
  }

  #scrypt(password: string, parameters: ScryptParameters, deadline: Deadline): Promise<Buffer> {
    const { salt, cost = PASSWORD_COST.max } = parameters;
    return this.#queue.run(() => {
      if (hasPassed(deadline)) throw new KeyspanError('HsmDeadlineExceeded');
      return new Promise<Buffer>((resolve, reject) => {
        scrypt(password, salt, HASH_BYTES, { N: 2 ** cost, r: 8, p: 1 }, (error, key) =>
          error ? reject(error) : resolve(key),
        );
      });
    });
  }
}
