// Checks functions, tokens and logins against CloudHSM's rules, without side effects.
import { LIMITS } from '../../core/limits.js';
import { CKU } from '../../core/pkcs11.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { findHandler } from '../server/call-table.js';
import { P11Failure } from '../server/failure.js';
import { readPin } from '../server/calls/session-calls.js';
import { CLOUDHSM_LABEL } from '../server/token-identity.js';
import { adviseOnCall } from './advice.js';
import { attempt, refused, type Problem } from './problem.js';

/** Reports a problem if the `cloudhsm` profile does not support the function. */
export function checkFunction(call: P11CallName): Problem | undefined {
  if (findHandler(call, 'cloudhsm')) return undefined;
  return refused({
    kind: call.startsWith('C_Init') ? 'token' : 'call',
    subject: call.replace(/2$/, ''),
    reason: 'CloudHSM does not have this function',
    advice: adviseOnCall(call),
  });
}

export function checkLabel(label: string): Problem | undefined {
  if (label === CLOUDHSM_LABEL) return undefined;
  return {
    kind: 'token',
    subject: `the token label ${JSON.stringify(label)}`,
    outcome: 'different',
    reason: `CloudHSM's token always has the label "${CLOUDHSM_LABEL}"`,
    advice: 'Make the label configurable, or use the first slot.',
  };
}

export function checkLogin(user: number, pin: Uint8Array | null): Problem | undefined {
  if (user === CKU.SO) {
    return refused({
      kind: 'token',
      subject: 'a login as CKU_SO',
      reason: 'CloudHSM has no security officer in PKCS #11',
      advice: 'Manage users and trusted keys with cloudhsm-cli, as an admin.',
    });
  }
  const parsed = attempt(() => readPin(pin));
  const isValid =
    !(parsed instanceof P11Failure) && parsed.password.length >= LIMITS.hsm_password_min_chars;
  if (isValid || user !== CKU.USER) return undefined;
  return refused({
    kind: 'token',
    subject: 'the format of the PIN',
    reason: 'on CloudHSM, the PIN is the name and password of a crypto-user',
    advice: 'Use the PIN user:password, and make it configurable.',
  });
}

export const CHANGED_KEY: Problem = refused({
  kind: 'call',
  subject: 'C_SetAttributeValue',
  reason: 'CloudHSM has this function only for certificates',
  advice: adviseOnCall('C_SetAttributeValue'),
});

export const WITHOUT_LOGIN: Problem = refused({
  kind: 'call',
  subject: 'changing objects without a login',
  reason: 'on CloudHSM, every object belongs to a crypto-user',
  advice: 'Call C_Login first.',
});
