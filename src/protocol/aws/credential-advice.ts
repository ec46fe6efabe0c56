// Why a request could not be authenticated, and what to do about it. Tests that were written for
// another emulator often have no credentials, made-up ones, a made-up region or a frozen clock.
import type { ErrorDetail, SignatureFault } from '../../core/errors/detail.js';

/** Whether a code may say that a request is unsigned, or has an unknown access key or secret. */
export const lacksKnownKey = (code: string): boolean =>
  /MissingAuthentication|UnrecognizedClient|InvalidClientTokenId|InvalidAccessKeyId/.test(code) ||
  // S3 has another code for this, which correct tests provoke by altering a presigned URL
  code === 'InvalidSignatureException' ||
  // EC2 has one code for these and for a wrong signature
  code.includes('AuthFailure');

/** Like `lacksKnownKey`, but for any wrong or incomplete signature. */
export const lacksValidSignature = (code: string): boolean =>
  lacksKnownKey(code) || /SignatureDoesNotMatch|(?<!KMS)(?:Invalid|Incomplete)Signature/.test(code);

export const CREDENTIAL_ADVICE =
  'Use the access key from keyspan env. For tests with no key or a made-up one, ' +
  'start Keyspan with --auth any.';

const SIGNATURE_FAULTS = {
  'signature-date': {
    reason: "the signature's date is too far from the real time, or the signature has expired",
    advice:
      'Let the AWS client sign with the real time, even if a test freezes or moves its clock. ' +
      "To move Keyspan's time, use keyspan clock.",
  },
  'signature-region': {
    reason: 'the request is signed for a region that AWS does not have',
    advice: 'Give the client a real region, such as us-east-1.',
  },
  'signature-form': {
    reason: 'the signature is incomplete, or has the wrong service, day or headers',
    advice: "Correct what the error's message names, or let one of AWS's SDKs sign the request.",
  },
  'session-token': {
    reason: "a temporary access key has no session token, or another key's",
    advice: 'Send the session token together with its access key.',
  },
  'known-secret': {
    reason: 'only the user who runs Keyspan may use the default secret, and only on its machine',
    advice: 'Give this client another access key, or a certificate from keyspan cert issue.',
  },
} as const satisfies Record<SignatureFault, object>;

export const AUTHENTICATION_FAULTS = {
  ...SIGNATURE_FAULTS,
  unsigned: { reason: 'the request is not signed', advice: CREDENTIAL_ADVICE },
  credentials: {
    reason: 'the access key is unknown or inactive, or its secret or session token is wrong',
    advice: CREDENTIAL_ADVICE,
  },
} as const;

export type AuthenticationFault = keyof typeof AUTHENTICATION_FAULTS;

const isSignatureFault = (kind: string): kind is SignatureFault => kind in SIGNATURE_FAULTS;

/** @returns undefined if the credentials are missing or wrong, or the error is about neither */
export function findSignatureFault(error: {
  readonly code: string;
  readonly detail?: ErrorDetail | undefined;
}): SignatureFault | undefined {
  if (error.code === 'IncompleteSignatureException') return 'signature-form';
  const kind = error.detail?.kind ?? '';
  return isSignatureFault(kind) ? kind : undefined;
}

/** For an audit record. */
export const explainFault = (fault: SignatureFault): string =>
  `${SIGNATURE_FAULTS[fault].reason}. ${SIGNATURE_FAULTS[fault].advice}`;
