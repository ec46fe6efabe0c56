import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKR, CKU } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { returnValue } from '../server/failure.js';
import type { FinishedCall } from '../trace/tracer.js';
import { findSession } from './caller.js';

/** Counts the wrong PINs of all programs, because SoftHSM2 never locks a user. */
export class LockoutCheck {
  /** the wrong PINs in a row, by token */
  readonly #failures = new BoundedMap<number>(LIMITS.p11_check_keys_max);

  /** Must also see the calls that fail. */
  check({ application, request: { call, args, rv }, result }: FinishedCall): Breach[] {
    const isLogin = call === 'C_Login' && args[1] === CKU.USER;
    if (!isLogin && call !== 'C_InitPIN') return [];
    const token = findSession(application, args[0] as number)?.token;
    if (token === undefined) return [];
    const failures = this.#failures.get(token) ?? 0;
    if (result.values) {
      // C_InitPIN stands for an admin who sets a new password, which unlocks the user
      this.#failures.delete(token);
      return isLogin && failures >= LIMITS.hsm_login_failures_max ? [{ rule: 'lockout' }] : [];
    }
    const isWrong = (rv ?? returnValue(result.error)) === CKR.PIN_INCORRECT;
    if (isLogin && isWrong) this.#failures.set(token, failures + 1);
    return [];
  }
}
