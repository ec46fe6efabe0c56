// The only place that recognizes Keyspan's messages by their words. It is for text that arrives
// without a detail: over the WebSocket or HTTP, or in a stored record.
//
// The patterns describe released messages, most of which are AWS's own, so they never follow a
// change of wording. A test checks that they still match the messages that have no other way.
import { readDetail, type ErrorDetail, type UnavailableCause } from './detail.js';
import { toUnavailableDetail, UNAVAILABLE_MESSAGES } from './unavailable.js';

interface ReceivedError {
  readonly code: string;
  readonly message: string;
}

/** Each pattern is matched against `CODE: MESSAGE`, and the first match wins. */
const DETAILS: readonly (readonly [RegExp, ErrorDetail])[] = [
  [
    /client certificate (?:\w+ has (?:been revoked|lost its owner)|expired)/,
    { kind: 'client-certificate', isWithdrawn: true },
  ],
  [
    /^KMSInvalidState.*cannot communicate.*external key/,
    { kind: 'proxy-failure', isUnreachable: true },
  ],
  [/^\w+Exception: .*external key/, { kind: 'proxy-failure', isUnreachable: false }],
  [/No HSM is active\. Try/, { kind: 'unusable-key', scope: 'cluster' }],
  [/^KMSInternalException: The key could not be stored on enough/, { kind: 'too-few-hsms' }],
  [/with your CloudHSM cluster/, { kind: 'unusable-key', scope: 'key-store' }],
  [/^KMSInvalidState.*cannot communicate/, { kind: 'key-store-outage' }],
  [/^KMSInvalidState.*pending deletion/, { kind: 'pending-deletion' }],
  [/^NotFoundException: Alias/, { kind: 'unknown-alias' }],
  [/^InvalidArnException: Key Aliases/, { kind: 'alias-not-allowed' }],
  [/^(?:TagException: Invalid tag|UnsupportedOperationException: $)/, { kind: 'reason-in-audit' }],
  [/^ValidationException: Invalid EncryptionContext$/, { kind: 'reason-in-audit' }],
  [/^KeyspanRefused: cluster-/, { kind: 'cluster-state' }],
  [/^HsmBusy: an HSM holds at most /, { kind: 'hsm-full' }],
  [/KEYSPAN_TIMEOUT_FACTOR\.$/, { kind: 'timeout' }],
  [/This certificate reaches only KMS\./, { kind: 'kms-only' }],
  [/client certificate/, { kind: 'client-certificate', isWithdrawn: false }],
];

/** Returns an error's own detail, or else the one that its released message stands for. */
export function findDetail(error: unknown): ErrorDetail | undefined {
  const { code, message, detail } = (error ?? {}) as Partial<ReceivedError> & { detail?: unknown };
  if (typeof code !== 'string' || typeof message !== 'string') return undefined;
  return readDetail(detail) ?? recognize({ code, message });
}

function recognize({ code, message }: ReceivedError): ErrorDetail | undefined {
  const [, arn] = /(arn:\S+) is unavailable/.exec(message) ?? [];
  if (arn !== undefined) return { kind: 'unusable-key', scope: 'key', arn };
  const causes = Object.keys(UNAVAILABLE_MESSAGES) as UnavailableCause[];
  const cause = causes.find((candidate) => UNAVAILABLE_MESSAGES[candidate] === message);
  if (cause) return toUnavailableDetail(cause);
  return DETAILS.find(([pattern]) => pattern.test(`${code}: ${message}`))?.[1];
}

/** Reads the ARN from KMS's message about a missing key or alias, in an audit record. */
export function readMissingKey(message: string): string | undefined {
  const [, key, alias] =
    /^(?:Key '(\S+)' does not exist|Alias (\S+) is not found)/.exec(message) ?? [];
  return key ?? alias;
}

/** Splits the reason for a denial in an audit record before each statement or grant. */
export const splitAtStatements = (reason: string): string[] =>
  reason.split(/(?<=\.) (?=Statement \d|Grant [\da-f]{64})/);
