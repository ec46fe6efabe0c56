import { CKR } from '../../../core/pkcs11.js';
import type { Finding } from '../../../protocol/keyspan/pkcs11-trace.js';
import { RuleFailure } from '../../failure.js';

/** Why CloudHSM refuses a call. The profile fails the call with it, and the check reports it. */
export interface Refusal extends Pick<Finding, 'kind' | 'subject' | 'reason' | 'advice'> {
  readonly rv: keyof typeof CKR;
  /** the attribute at fault, if the call could succeed without it */
  readonly attribute?: number;
}

/** Which of CloudHSM's rules apply to a call. */
export interface Rules {
  /** those of AWS's PKCS #11 library, which its JCE and OpenSSL providers do not go through */
  readonly isLibrary: boolean;
  /** those of a cluster in FIPS mode */
  readonly isFips: boolean;
}

/** @throws P11Failure */
export function enforce(refusal: Refusal | undefined): void {
  if (refusal) throw new RuleFailure(CKR[refusal.rv], `${refusal.subject}: ${refusal.reason}`);
}

export const READ_ONLY_SESSION: Refusal = {
  kind: 'call',
  rv: 'SESSION_READ_ONLY',
  subject: 'creating an object in a read-only session',
  reason: 'CloudHSM needs a read-write session even for session objects',
  advice: 'Open the session with CKF_RW_SESSION.',
};
