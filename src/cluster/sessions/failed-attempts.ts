import { isKeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { moreDecisive } from './failures.js';
import { union } from './hsm-selection.js';
import type { MemberLogin } from './member-login.js';

type Hsms = ReadonlySet<HsmId> | undefined;

/** What one operation has learnt from the HSMs on which it failed. */
export class FailedAttempts {
  readonly #failures: { readonly login: MemberLogin; readonly error: unknown }[] = [];
  #avoid: Hsms;
  #ended: MemberLogin | undefined;

  /** @param avoid the HSMs that are not worth a first attempt */
  constructor(avoid: Hsms) {
    this.#avoid = avoid;
  }

  add(login: MemberLogin, error: unknown): void {
    this.#failures.push({ login, error });
    this.#avoid = new Set([...(this.#avoid ?? []), login.id]);
    if (isKeyspanError(error, 'HsmNotLoggedIn')) this.#ended = login;
  }

  get count(): number {
    return this.#failures.length;
  }

  /** the HSMs that the next attempt skips */
  get avoid(): Hsms {
    return this.#avoid;
  }

  /**
   * Gives another chance to the HSMs that have gone down since they failed, because they may
   * succeed after they restart.
   * @param lacking the HSMs that may lack the key now
   */
  reconsider(lacking: Hsms): Hsms {
    const active = this.#failures.filter(({ login }) => login.isActive);
    this.#avoid = union(lacking, new Set(active.map(({ login }) => login.id)));
    return this.#avoid;
  }

  /** Returns, only once, the last login that its HSM no longer knew. */
  takeEnded(): MemberLogin | undefined {
    const ended = this.#ended;
    this.#ended = undefined;
    return ended;
  }

  /** the first login whose HSM could not find the key */
  get withoutKey(): MemberLogin | undefined {
    return this.#failures.find(({ error }) => isKeyspanError(error, 'HsmKeyNotFound'))?.login;
  }

  get lastError(): unknown {
    return this.#failures.at(-1)?.error;
  }

  get decisiveError(): unknown {
    return this.#failures.map(({ error }) => error).reduce(moreDecisive, undefined);
  }
}
