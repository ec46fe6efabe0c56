import type { Duplex } from 'node:stream';
import { deadlineIn, type Deadline } from '../../core/deadline.js';
import { isInternal, isKeyspanError, KeyspanError, type ErrorCode } from '../../core/errors.js';
import { toUnavailableDetail } from '../../core/errors/unavailable.js';
import { hasCode } from '../../core/errors/retryable.js';
import { LIMITS } from '../../core/limits.js';
import { retry } from '../../core/tasks/retry.js';
import type { Roster } from '../records/roster.js';
import type { Method, Tunnel } from './messages.js';
import type { Peers } from './peers.js';

type Translation = { readonly [code in ErrorCode | 'otherInternal']?: ErrorCode };

/** What each kind of client is told when the leader cannot be reached, is lost, or is late. */
const TRANSLATIONS = {
  kms: { otherInternal: 'KMSInternalException' },
  hsmUser: {
    KeyspanUnavailable: 'VaultUnavailable',
    KeyspanConnection: 'VaultUnavailable',
    StoreFenced: 'VaultUnavailable',
    KeyspanDeadlineExceeded: 'VaultTimeout',
  },
  // a lost leader must not look like a lost HSM, after which a call is repeated
  pkcs11: { KeyspanUnavailable: 'VaultUnavailable', KeyspanConnection: 'VaultTimeout' },
} satisfies Record<string, Translation>;

/** @returns a function that throws an error of `LeaderLink.call` in a client's terms */
export const translateFor =
  (client: keyof typeof TRANSLATIONS) =>
  (cause: unknown): never => {
    if (!isKeyspanError(cause) || !isInternal(cause.code)) throw cause;
    const codes: Translation = TRANSLATIONS[client];
    const code = codes[cause.code] ?? codes.otherInternal;
    if (code === 'VaultUnavailable') {
      const hadNoEffect = cause.code === 'KeyspanUnavailable';
      const detail = toUnavailableDetail(hadNoEffect ? 'no-leader' : 'leader-lost');
      throw new KeyspanError(code, cause.message, { cause, detail });
    }
    throw code ? new KeyspanError(code, cause.message, { cause, detail: cause.detail }) : cause;
  };

/**
 * The way to the leader, for everything that is forwarded. The leader's own clients take it too. A
 * request waits for an election to end, and is repeated only if it is known to have had no effect.
 */
export class LeaderLink {
  readonly #peers: Peers;
  readonly #roster: Roster;

  constructor(peers: Peers, roster: Roster) {
    this.#peers = peers;
    this.#roster = roster;
  }

  /** @throws the leader's error, or those of `Peers` */
  call<P, R>(method: Method<P, R>, params: P, deadline: Deadline): Promise<R> {
    return this.#retry(deadline, (leader) => this.#peers.call(leader, method, params, deadline));
  }

  /** @throws KeyspanError KeyspanUnavailable */
  open<P>(tunnel: Tunnel<P>, params: P): Promise<{ stream: Duplex; leader: string }> {
    return this.#retry(Infinity, async (leader) => {
      return { stream: await this.#peers.open(leader, tunnel, params), leader };
    });
  }

  async #retry<T>(deadline: Deadline, attempt: (leader: string) => Promise<T>): Promise<T> {
    const until = Math.min(deadline, deadlineIn(LIMITS.request_timeout_ms));
    const onLeader = async (): Promise<T> => {
      const { leader } = this.#roster;
      if (leader) return await attempt(leader.machine);
      throw new KeyspanError('KeyspanUnavailable', 'No machine is the leader at the moment.');
    };
    return await retry(onLeader, {
      when: hasCode('KeyspanUnavailable'),
      deadline: until - 2 * LIMITS.machine_retry_ms,
      beforeRetry: () => this.#roster.changes.wait(LIMITS.machine_retry_ms),
    });
  }
}
