import { CKR, ckrName } from '../core/pkcs11.js';
import type { Breach } from '../protocol/rules/cloudhsm-rules.js';

/** The failure of a PKCS #11 call: any return value other than CKR_OK. */
export class P11Failure extends Error {
  override readonly name = 'P11Failure';
  /** the return value */
  readonly rv: number;
  /**
   * Why the call was refused, for the trace. It must not contain a PIN, a key or data. It is
   * omitted where the return value says it all.
   */
  readonly reason: string | undefined;

  constructor(rv: number, reason?: string) {
    super(ckrName(rv));
    this.rv = rv;
    this.reason = reason;
  }
}

/** A call that one of CloudHSM's rules forbids, whatever its return value suggests. */
export class RuleFailure extends P11Failure {}

/** A value outside a limit that all profiles share with CloudHSM. The check reports its breach. */
export class LimitFailure extends P11Failure {
  readonly breach: Breach;

  /** The message is `subject; limit`, like "CKA_VALUE_LEN is 20; AES takes 16, 24 or 32 bytes". */
  constructor(name: keyof typeof CKR, why: Breach & { subject: string; limit: string }) {
    const { limit, ...breach } = why;
    super(CKR[name], `${breach.subject}; ${limit}`);
    this.breach = { reason: `on CloudHSM, ${limit}`, ...breach };
  }
}

export const fail = (name: keyof typeof CKR, reason?: string): P11Failure =>
  new P11Failure(CKR[name], reason);
