import type { Completion } from './completion.js';
import type { Deadline } from './deadline.js';
import type { HsmId } from './ids.js';

/** What a caller requested from KMS. It is passed on to vaults that a third party operates. */
export interface CallPurpose {
  /** the action of the KMS API */
  readonly action: string;
  /** Looks up the caller's `aws:PrincipalArn`: for a session, the ARN of its role. */
  readonly principalArn: () => string;
  readonly origin?:
    | { readonly viaService?: string | undefined; readonly sourceVpc?: string | undefined }
    | undefined;
}

/** The context of one request while the daemon handles it. */
export interface Call {
  /** appears in logs, audit lines and errors */
  readonly requestId: string;
  readonly deadline: Deadline;
  /** the HSM whose ENI received the request, which is preferred for serving it */
  readonly entry?: HsmId;
  /** set by KMS for callers' requests; absent for its background work */
  purpose?: CallPurpose;
  /** the HSM that served the request; set by the vault */
  servedBy?: HsmId;
  /** the HSM that last refused or failed it; set by a cluster session */
  refusedBy?: HsmId;
  /**
   * monotonic time of the first request to the vault, set by the vault; everything before it was
   * parsing and authorization
   */
  vaultAskedAt?: number;
  /** how long the HSMs took to answer, in milliseconds; set by the vault */
  hsmMs?: number;
  /** present when the request changes something and has an idempotency token */
  completion?: Completion | undefined;
}

/** Copies the outcome of a call that was made on behalf of another. */
export function copyOutcome(call: Call, { servedBy, vaultAskedAt, hsmMs }: Call): void {
  if (servedBy !== undefined) call.servedBy = servedBy;
  if (vaultAskedAt !== undefined) call.vaultAskedAt = vaultAskedAt;
  if (hsmMs !== undefined) call.hsmMs = hsmMs;
}
