import type { Completion, RequestIdentity } from './completion.js';
import { deadlineIn, type Deadline } from './deadline.js';
import { monotonic } from './clock.js';
import { isKeyspanError } from './errors.js';
import { newRequestId, type HsmId, type HsmKeyId } from './ids.js';
import { LIMITS } from './limits.js';
import type { Sender } from './processes/sender.js';

/** One attempt to run a request on an HSM. Its times are monotonic. */
export interface Attempt {
  readonly hsm: HsmId;
  readonly beganMs: number;
  readonly endedMs: number;
  /** absent after a success */
  readonly code: string | undefined;
}

/** What a caller requested from KMS. It is passed on to vaults that a third party operates. */
export interface CallPurpose {
  /** the action of the KMS API */
  readonly action: string;
  /** Looks up the caller's `aws:PrincipalArn`: for a session, the ARN of its role. */
  readonly principalArn: () => string;
  readonly origin?:
    | {
        readonly viaService?: string | undefined;
        readonly vpcEndpoint?:
          | { readonly id?: string | undefined; readonly vpc?: string | undefined }
          | undefined;
      }
    | undefined;
}

/** How a request breaks one of the rules in src/protocol/rules/aws-rules.ts. */
export interface RuleBreach {
  readonly rule: string;
  /** baselines match it, so its spelling must not change */
  readonly subject: string;
  /** these two are present if they are more precise than the rule's */
  readonly advice?: string;
  readonly reason?: string;
  readonly isUncertain?: boolean;
  /** present if it differs from the rule's */
  readonly outcome?: 'different' | 'uncertain';
}

export interface RefusedBreach {
  readonly breach: RuleBreach;
  /** for the audit record, because AWS's message names neither the rule nor a fix */
  readonly reason: string;
}

/** Stands for the action in a breach by a seed, whose policy stands for the caller. */
export const SEED_ACTION = 'seed';

/** With CloudTrail's names. */
export interface UsedKeyStore {
  readonly customKeyStoreId: string;
  readonly xksKeyId: string | undefined;
  readonly backingKeyId: string | undefined;
}

/** What a management action adds to CloudTrail's `additionalEventData`, with CloudTrail's names. */
export interface ManagementEventData {
  readonly customKeyStoreId?: string;
  readonly customKeyStoreName?: string;
  readonly clusterId?: string;
  /** a list, as a string of JSON */
  readonly backingKeys?: string;
  readonly grantId?: string;
}

/** What the daemon learns about a request while it handles it, for the response and the logs. */
export interface CallOutcome {
  /** set by KMS for cryptography with a key in a custom key store */
  keyStore?: UsedKeyStore;
  /** set by KMS when it has created a key in a CloudHSM key store */
  newBackingKeyId?: string | undefined;
  /** set by KMS after authorization, because the caller can read it in CloudTrail */
  eventData?: ManagementEventData | undefined;
  /** the HSM that served the request; set by the vault */
  servedBy?: HsmId;
  /** the HSM that last refused or failed it; set by a cluster session */
  refusedBy?: HsmId;
  /** the vault that has failed the request, and the keys that it needed; set by that vault */
  vaultFailure?: { readonly vault: string; readonly hsmKeys: readonly HsmKeyId[] };
  /**
   * monotonic time of the first request to the vault, set by the vault; everything before it was
   * parsing and authorization
   */
  vaultAskedAt?: number;
  /** how long the HSMs took to answer, in milliseconds; set by the vault */
  hsmMs?: number;
  /** recorded from the first failed attempt on, so that other requests pay nothing for it */
  attempts?: Attempt[];
  /** why AWS would refuse the request, although Keyspan does not */
  breaches?: RuleBreach[];
  /** the violation of an enforced rule for which Keyspan has refused the request */
  refusedBreach?: RefusedBreach | undefined;
  /** set under `--require-waits` if a slow step may have caused the request's refusal */
  wasBlocked?: boolean;
}

/**
 * Whether each field also goes back to a machine that has forwarded the request. The machine that
 * serves a request audits it, so the other needs only what its response says.
 */
const IS_FORWARDED = {
  keyStore: false,
  newBackingKeyId: false,
  eventData: false,
  servedBy: true,
  refusedBy: false,
  vaultFailure: false,
  vaultAskedAt: false,
  hsmMs: false,
  attempts: false,
  breaches: false,
  refusedBreach: false,
  wasBlocked: false,
} as const satisfies Record<keyof CallOutcome, boolean>;

const OUTCOME_FIELDS = Object.keys(IS_FORWARDED) as (keyof CallOutcome)[];

type ForwardedField = {
  [F in keyof CallOutcome]-?: (typeof IS_FORWARDED)[F] extends true ? F : never;
}[keyof CallOutcome];

export type ForwardedOutcome = { readonly [F in ForwardedField]: CallOutcome[F] | undefined };

/** The context of one request while the daemon handles it. */
export interface Call extends CallOutcome {
  /** appears in logs, audit lines and errors */
  readonly requestId: string;
  readonly deadline: Deadline;
  /** the HSM whose ENI received the request, which is preferred for serving it */
  readonly entry?: HsmId | undefined;
  /** present in the actions of HSM users */
  readonly sender?: Sender | undefined;
  /** true for a read that does not count as waiting under `--require-waits` */
  readonly isPassive?: boolean;
  /** true for a KMS request of one of Keyspan's own commands, except `keyspan call` */
  readonly isSetUp?: boolean;
  /** true for S3's calls to KMS, because S3 applies the rule about contexts to its own requests */
  readonly isContextChecked?: boolean;
  /** set by KMS for callers' requests; absent for its background work */
  purpose?: CallPurpose;
  /** the operator's addition to a request that creates or updates an external key store */
  readonly proxyCa?: string | undefined;
  /** the operator's addition: the policy, description or alias's key id that must be stored now */
  readonly replaces?: string | undefined;
  /** present when the request changes something and has an idempotency token */
  completion?: Completion | undefined;
  /** a follower has only this of such a request, and passes it on to the leader */
  identity?: RequestIdentity | undefined;
}

export const newCall = (timeoutMs: number = LIMITS.request_timeout_ms): Call => ({
  requestId: newRequestId(),
  deadline: deadlineIn(timeoutMs),
});

/** The search for an RSA key's primes has no upper bound. Other keys take milliseconds. */
export const keyTimeoutMs = (type?: string): number =>
  type === 'rsa' ? LIMITS.work_timeout_ms : LIMITS.key_creation_timeout_ms;

/** A part of a call's work, which may run on another machine. */
export type CallStep<P, R> = (params: P, call: Call) => Promise<R>;

/** Copies the outcome of a call that was made on behalf of another. */
export function copyOutcome(call: Call, from: CallOutcome | ForwardedOutcome): void {
  for (const field of OUTCOME_FIELDS) {
    const value = (from as CallOutcome)[field];
    if (value !== undefined) Object.assign(call, { [field]: value });
  }
}

export const forwardOutcome = ({ servedBy }: Call): ForwardedOutcome => ({ servedBy });

/** Records an attempt that has just ended, with an error if it failed. */
export function noteAttempt(call: Call, hsm: HsmId, beganMs: number, error?: unknown): void {
  const code = isKeyspanError(error) ? error.code : error ? 'InternalFailure' : undefined;
  const attempts = (call.attempts ??= []);
  if (attempts.length >= LIMITS.recorded_attempts_max) return;
  attempts.push({ hsm, beganMs, endedMs: monotonic(), code });
}
