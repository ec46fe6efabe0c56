// Tests that were written for another emulator often have no credentials, or made-up ones.

/** Whether a code says that a request is unsigned, or has an unknown access key or secret. */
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
