// Checks functions, tokens and logins against CloudHSM's rules, without side effects.
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { CKU } from '../../core/pkcs11.js';
import type { Breach, Detectors } from '../../protocol/rules/cloudhsm-rules.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { P11Failure } from '../failure.js';
import { findHandler } from '../server/call-table.js';
import { readPin } from '../server/calls/session-calls.js';
import { CLOUDHSM_LABEL } from '../server/token-identity.js';
import type { FinishedCall } from '../trace/tracer.js';
import { adviseOnCall } from './advice.js';
import { attempt } from './attempt.js';
import { findSession } from './caller.js';

/** Reports a breach if the `cloudhsm` profile does not support the function. */
export function checkFunction(call: P11CallName): Breach | undefined {
  if (findHandler(call, 'cloudhsm')) return undefined;
  const rule = call.startsWith('C_Init') ? 'token-init' : 'function';
  return { rule, subject: call.replace(/2$/, ''), ...adviseOnCall(call) };
}

interface Login {
  readonly label: string | undefined;
  readonly user: number;
  readonly pin: Uint8Array | null;
}

export const LOGIN_DETECTORS: Detectors<Login> = {
  'token-label': ({ label }) =>
    label !== undefined &&
    label !== CLOUDHSM_LABEL && { subject: `the token label ${JSON.stringify(label)}` },
  'security-officer': ({ user }) => user === CKU.SO,
  'pin-format': ({ user, pin }) => {
    const parsed = attempt(() => readPin(pin));
    const isValid =
      !(parsed instanceof P11Failure) && parsed.password.length >= LIMITS.hsm_password_min_chars;
    return user === CKU.USER && !isValid && { subject: 'the format of the PIN' };
  },
};

/** Remembers who was logged in, because after C_Logout a session looks the same either way. */
export class LoginHistory {
  /** by the token's label; absent if unknown */
  readonly #users = new BoundedMap<number | 'nobody'>(LIMITS.p11_sessions_max);

  /** Must see each call of the application. */
  isRepeatedLogout({ application, request: { call, args }, result }: FinishedCall): boolean {
    if (!result.values || !/^C_(?:OpenSession|Login|Logout)$/.test(call ?? '')) return false;
    const handle = call === 'C_OpenSession' ? result.values[0] : args[0];
    const { label, hasUser } = findSession(application, handle as number) ?? {};
    if (label === undefined) return false;
    const before = this.#users.get(label);
    if (call === 'C_Login') this.#users.set(label, args[1] as number);
    else if (call === 'C_Logout' || !(hasUser || before === CKU.SO))
      this.#users.set(label, 'nobody');
    return call === 'C_Logout' && before === 'nobody';
  }
}
