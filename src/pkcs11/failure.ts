import { CKR, ckrName } from '../core/pkcs11.js';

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

export const fail = (name: keyof typeof CKR, reason?: string): P11Failure =>
  new P11Failure(CKR[name], reason);
