// What the daemon tells about the requests and calls that AWS would have refused.
import { SEED_ACTION } from '../../core/call.js';
import type { AuthenticationFault } from '../aws/credential-advice.js';
import type { AwsRuleKind } from '../rules/aws-rule.js';
import type { AwsRuleId } from '../rules/aws-rules.js';
import type { FIPS_RULES } from '../rules/call-rules.js';
import type { SEED_RULES } from '../rules/check-rules.js';
import type { Finding } from './pkcs11-trace.js';

export interface CheckedRequest {
  /** ISO 8601 */
  readonly time: string;
  /** for example `kms:CreateKey` */
  readonly function: string;
  /** an ARN, or the name of an HSM user */
  readonly caller: string;
  readonly resource?: string | undefined;
  readonly requestId: string;
  /** the name of the test that was running, if it is known */
  readonly test?: string | undefined;
}

export interface RequestFinding extends Omit<Finding, 'rule' | 'kind' | 'firstCall'> {
  readonly rule: AwsRuleId | keyof typeof FIPS_RULES | keyof typeof SEED_RULES;
  readonly kind: AwsRuleKind | Finding['kind'];
  /** the subject without the ids that Keyspan has chosen, if it has any */
  readonly stableSubject?: string | undefined;
  /** present if Keyspan has refused the first request, and would accept it with `--no-enforce` */
  readonly wasEnforced?: true | undefined;
  readonly firstCall: CheckedRequest;
}

export type AnyFinding = Finding | RequestFinding;

export const isAboutRequest = (finding: AnyFinding): finding is RequestFinding =>
  'caller' in finding.firstCall;

export const isAboutSeed = (finding: AnyFinding): boolean =>
  finding.firstCall.function === SEED_ACTION;

/** Why requests could not be authenticated. The time and the id are those of the first one. */
export interface Unauthenticated extends Pick<CheckedRequest, 'time' | 'requestId' | 'test'> {
  readonly fault: AuthenticationFault;
  readonly accessKeyId?: string | undefined;
  /** present if it is the fault */
  readonly region?: string | undefined;
  /** the SDK or tool that has sent them, such as `Boto3` */
  readonly client?: string | undefined;
}

/** The requests of one caller for one action that have ended with the same error. */
export interface FailedRequests {
  readonly action: string;
  readonly error: string;
  /** all sessions of a role share one name */
  readonly caller: string;
  /** absent if the list was full, and in the records of 0.16.0 and earlier */
  readonly unauthenticated?: Unauthenticated | undefined;
  readonly count: number;
}

/** Failures with the same id are one entry of a record. */
export function toFailureId(failure: Omit<FailedRequests, 'count'>): string {
  const { action, error, caller, unauthenticated } = failure;
  const { fault, accessKeyId, region, test, client } = unauthenticated ?? {};
  return JSON.stringify([action, error, caller, fault, accessKeyId, region, test, client]);
}

export interface RequestReport {
  /** how many AWS requests were checked */
  readonly requests: number;
  /** how many of them failed before any rule could judge them */
  readonly failedRequests: number;
  /** all that failed, without the ones of set-up commands. The records of 0.7.0 lack it */
  readonly failures?: readonly FailedRequests[] | undefined;
  /** the SDKs and tools with a request that has succeeded. Records before 0.17.0 lack it */
  readonly servedClients?: readonly string[] | undefined;
  /** how many of them came from Keyspan's own set-up commands, and show nothing of the program */
  readonly setUpRequests: number;
  /** how many of them each action had */
  readonly actions: Readonly<Record<string, number>>;
  /** the same for each caller, by its ARN */
  readonly callers: Readonly<Record<string, Readonly<Record<string, number>>>>;
  readonly findings: readonly RequestFinding[];
  readonly notes: readonly RequestFinding[];
  readonly omitted: number;
}

/** How much has succeeded that would have failed on AWS, and has not been reported yet. */
export interface Leniencies {
  requests: number;
  /** PKCS #11 calls */
  calls: number;
}

/** @returns undefined if there is nothing to say */
export function formatClosingLine(counts: Leniencies | undefined): string | undefined {
  const { requests = 0, calls = 0 } = counts ?? {};
  const parts = [
    requests > 0 && `AWS would refuse ${requests} of these requests`,
    calls > 0 && `CloudHSM would refuse at least ${calls} of these PKCS #11 calls`,
  ].filter(Boolean);
  if (parts.length === 0) return undefined;
  // --enforce refuses only AWS requests
  const cure = calls > 0 ? ' To make such calls fail, use --pkcs11-profile cloudhsm.' : '';
  return `${parts.join(', and ')}; keyspan check says why.${cure}`;
}
