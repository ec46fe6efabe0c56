// Checks functions, tokens and logins against CloudHSM's rules, without side effects.
import { LIMITS } from '../../core/limits.js';
import { CKU } from '../../core/pkcs11.js';
import type { Breach, Detectors } from '../../protocol/cloudhsm/rules.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { P11Failure } from '../failure.js';
import { findHandler } from '../server/call-table.js';
import { readPin } from '../server/calls/session-calls.js';
import { CLOUDHSM_LABEL } from '../server/token-identity.js';
import { adviseOnCall } from './advice.js';
import { attempt } from './attempt.js';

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
