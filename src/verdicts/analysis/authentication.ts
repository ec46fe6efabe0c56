// What verdicts make of the requests that could not be authenticated. Pure.
import { isGeneratedKeyId } from '../../core/ids.js';
import {
  AUTHENTICATION_FAULTS,
  CREDENTIAL_ADVICE,
  lacksKnownKey,
  lacksValidSignature,
} from '../../protocol/aws/credential-advice.js';
import { OTHERS, UNKNOWN_CALLER } from '../../protocol/keyspan/record.js';
import type {
  FailedRequests,
  RequestFinding,
  RequestReport,
  Unauthenticated,
} from '../../protocol/keyspan/request-check.js';

type Failures = Pick<RequestReport, 'failures'>;

/** Lists those that fail a verdict. A full list no longer names the error. */
export const listUnauthenticated = ({ failures = [] }: Failures): FailedRequests[] =>
  failures.filter(
    ({ caller, error }) => caller === UNKNOWN_CALLER && (lacksKnownKey(error) || error === OTHERS),
  );

/** Baselines match these words, so they must not change. */
function describeFault({ fault, accessKeyId, region }: Unauthenticated): string {
  const key = accessKeyId === undefined ? '' : ` (access key ${accessKeyId})`;
  switch (fault) {
    case 'unsigned':
      return 'without a signature';
    case 'credentials':
      return `signed with refused credentials${key}`;
    case 'session-token':
      return `signed without its session token${key}`;
    case 'known-secret':
      return `signed with the default secret${key}`;
    case 'signature-date':
      return `signed at the wrong time${key}`;
    case 'signature-region':
      return `signed for the region "${region}"${key}`;
    case 'signature-form':
      return `signed incorrectly${key}`;
  }
}

/** The subject has the test, so that a baseline with one negative test hides no other client. */
function toFinding({ action, caller, count }: FailedRequests, cause: Unauthenticated) {
  const { fault, accessKeyId = '', time, requestId, test } = cause;
  const place = test === undefined ? '' : `, in the test ${test}`;
  const subject = `${action} ${describeFault(cause)}${place}`;
  return {
    rule: 'authentication',
    kind: 'request',
    subject,
    stableSubject: isGeneratedKeyId(accessKeyId) ? subject.replace(accessKeyId, '<id>') : undefined,
    outcome: 'refused',
    ...AUTHENTICATION_FAULTS[fault],
    count,
    firstCall: { time, function: action, caller, requestId, test },
  } satisfies RequestFinding;
}

/** The findings of the rule `authentication`. */
export function findAuthenticationFaults(requests: Failures): RequestFinding[] {
  const bySubject = new Map<string, RequestFinding>();
  for (const failure of listUnauthenticated(requests)) {
    // the rule `session-token` has findings of its own
    if (!failure.unauthenticated || failure.unauthenticated.fault === 'session-token') continue;
    const finding = toFinding(failure, failure.unauthenticated);
    // an unknown access key and a wrong secret have different errors
    const known = bySubject.get(finding.subject);
    const count = finding.count + (known?.count ?? 0);
    bySubject.set(finding.subject, { ...(known ?? finding), count });
  }
  return [...bySubject.values()];
}

export const addAuthenticationFaults = (requests: RequestReport): RequestReport => ({
  ...requests,
  findings: [...requests.findings, ...findAuthenticationFaults(requests)],
});

/** One piece of advice for each cause. */
export function adviseOnAuthentication({ failures = [] }: Failures): string[] {
  const advice = failures
    .filter(({ caller, error }) => caller === UNKNOWN_CALLER && lacksValidSignature(error))
    .map(({ unauthenticated: cause }) =>
      cause ? AUTHENTICATION_FAULTS[cause.fault].advice : CREDENTIAL_ADVICE,
    );
  return [...new Set(advice)];
}
