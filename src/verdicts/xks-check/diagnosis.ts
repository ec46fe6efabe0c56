// Chooses what to say of a violation. A clause's own advice applies only if the proxy did what the
// clause looks for: a crash during `altered-tag` does not show that the proxy ignores the tag.
import { shortenErrorName, XKS_ERRORS } from '../../protocol/xks/errors.js';
import { CONNECTION_FIXES, findAnswerFix, FIXES } from '../../protocol/xks/fixes.js';
import type { XksOperation } from '../../protocol/xks/operations.js';
import { CAUSES, CLAUSE_ADVICE, ERROR_ADVICE, OPERATION_NEEDS } from './advice/causes.js';
import { INVALID_REQUESTS } from './advice/invalid-requests.js';
import { VALID_REQUESTS } from './advice/valid-requests.js';
import type { Advice, Evidence, Observation } from './outcomes.js';

type Observed<Kind> = Extract<Observation, { kind: Kind }>;

/** These send Decrypt another key's ciphertext, which fails even if the key is not checked. */
const KEY_CLAUSES = new Set(['unknown-key', 'disabled-key', 'unusable-key']);

function explainConnection({ detail, advice }: Evidence): Advice {
  // without such a detail, the connection was made and the answer was late or unreadable
  if (detail?.kind !== 'connection') return advice ?? CAUSES.noConnection;
  return { ...CAUSES.noConnection, fix: CONNECTION_FIXES[detail.problem] };
}

/** Explains the answer to a request that the proxy should have refused with a certain error. */
function explainInvalid(
  id: string,
  operation: XksOperation,
  observed: Observed<'not-refused'>,
): Advice {
  const { status, errorName, wanted } = observed;
  const { subject, why, fix } = findAdvice(INVALID_REQUESTS, id);
  if (status < 300 && !errorName) return { title: `The proxy accepts ${subject}`, why, fix };
  if (!errorName) return CAUSES.namelessError;
  if (errorName === 'InvalidCiphertextException' && KEY_CLAUSES.has(id)) {
    const title = `Decrypt blames the ciphertext instead of refusing ${subject}`;
    return { title, why: `The proxy may be decrypting without checking the key. ${why}`, fix };
  }
  const action =
    status >= 500
      ? `Catch this case in ${operation}, and answer`
      : `Let ${operation} answer this case with`;
  return {
    title: `The proxy refuses ${subject}, but with the wrong error`,
    why:
      "KMS chooses its own error message by the proxy's errorName, so its callers would look " +
      'for the wrong cause.',
    fix: `${action} ${wanted}.`,
  };
}

/** Explains an error in answer to a request that KMS may send. */
function explainRefusal(
  id: string,
  operation: XksOperation,
  observed: Observed<'refused'>,
): Advice {
  const { status, errorName = '', hasWorked } = observed;
  const own = VALID_REQUESTS[id];
  if (own && hasWorked)
    return { title: `The proxy refuses ${own.subject}`, why: own.why, fix: own.fix };
  if (errorName === 'AccessDeniedException' && operation === 'GetHealthStatus')
    return CAUSES.deniedHealth;
  const why = OPERATION_NEEDS[operation];
  const known = ERROR_ADVICE.get(errorName);
  if (known) return { ...known, why };
  if (errorName) {
    const title = `The proxy answers valid requests with ${shortenErrorName(errorName)}`;
    return { title, why, fix: FIXES.otherError };
  }
  const title = `Valid requests get the status ${status}, without an XKS error`;
  return { title, why, fix: FIXES.namelessError };
}

function explainPlaintext(id: string): Advice {
  const own = VALID_REQUESTS[id];
  if (!own) return CAUSES.wrongPlaintext;
  const title = `Decrypt returns the wrong plaintext for ${own.subject}`;
  return { title, why: CAUSES.wrongPlaintext.why, fix: own.fix };
}

function explainMalformed(id: string, operation: XksOperation, evidence: Evidence): Advice {
  const own = VALID_REQUESTS[id];
  const title = `The proxy's answer to ${operation} is malformed`;
  const why = `KMS rejects such an answer. ${OPERATION_NEEDS[operation]}`;
  const fix = findAnswerFix(operation, evidence.detail);
  if (!own) return { title, why, fix };
  return { title: `${title} for ${own.subject}`, why, fix: own.fix };
}

function explainErrorFormat({ errorFault }: Evidence): Advice {
  const why =
    'KMS may be unable to interpret the error, and its callers would not learn the cause.';
  if (errorFault === 'unknown-name') {
    const fix = `Use one of these names: ${Object.keys(XKS_ERRORS).join(', ')}.`;
    return { title: 'The proxy uses an errorName that is not in the specification', why, fix };
  }
  if (errorFault === 'invalid-message') {
    const fix = 'Keep errorMessage to 511 printable ASCII characters on one line, or leave it out.';
    return { title: 'An errorMessage of the proxy is too long or is not plain ASCII', why, fix };
  }
  const statuses = Object.entries(XKS_ERRORS).map(([name, status]) => `${status} ${name}`);
  const fix = `Send each error with its own status: ${statuses.join(', ')}.`;
  return { title: 'The proxy sends an error with the wrong HTTP status', why, fix };
}

function findAdvice<T>(table: Readonly<Record<string, T>>, id: string): T {
  const advice = table[id];
  if (!advice) throw new Error(`The clause ${id} has no advice.`);
  return advice;
}

export function diagnose(id: string, evidence: Evidence): Advice {
  if (id === 'connection') return explainConnection(evidence);
  const { advice, observed, exchange, topic = id } = evidence;
  if (advice) return advice;
  if (id === 'error-format') return explainErrorFormat(evidence);
  if (!observed || !exchange) return findAdvice(CLAUSE_ADVICE, id);
  if (observed.kind === 'not-refused') return explainInvalid(id, exchange.operation, observed);
  if (observed.kind === 'refused') return explainRefusal(topic, exchange.operation, observed);
  if (observed.kind === 'malformed') return explainMalformed(topic, exchange.operation, evidence);
  return explainPlaintext(topic);
}
