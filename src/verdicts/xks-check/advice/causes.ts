// What to say of the faults that do not depend on the kind of request.
import type { ConnectionProblem } from '../../../xks-api/connection-errors.js';
import type { FailureDetail } from '../../../xks-api/failure.js';
import type { XksOperation } from '../../../xks-api/operations.js';
import type { Advice } from '../outcomes.js';

export const OPERATION_NEEDS: Readonly<Record<XksOperation, string>> = {
  GetHealthStatus: 'KMS cannot create or connect a key store unless GetHealthStatus succeeds.',
  GetKeyMetadata: 'KMS cannot create a KMS key unless GetKeyMetadata succeeds.',
  Encrypt: "KMS's Encrypt and GenerateDataKey fail whenever the proxy's Encrypt does.",
  Decrypt: "KMS cannot decrypt its callers' data unless the proxy's Decrypt succeeds.",
};

export const ANSWER_FORMATS: Readonly<Record<XksOperation, string>> = {
  GetHealthStatus:
    'Return JSON with xksProxyFleetSize (a number from 1), xksProxyVendor, xksProxyModel, ' +
    'ekmVendor, and 1 to 10 ekmFleetDetails, each with id, model and healthStatus (ACTIVE, ' +
    'DEGRADED or UNAVAILABLE).',
  GetKeyMetadata:
    'Return JSON with keySpec (AES_256), keyUsage (a list of at most 10 names) and ' +
    'keyStatus (ENABLED or DISABLED).',
  Encrypt:
    'Return JSON with ciphertext (as long as the plaintext, without the tag), ' +
    'initializationVector (12 or 16 bytes), authenticationTag (16 bytes), ' +
    'ciphertextDataIntegrityValue (32 bytes, if requested) and at most 20 bytes of ' +
    'ciphertextMetadata, all in standard Base64 with padding.',
  Decrypt: 'Return JSON with plaintext, in standard Base64 with padding.',
};

/** By the kind of fault in a malformed answer. */
export const ANSWER_FIXES: Partial<Record<FailureDetail['kind'], string>> = {
  'not-base64':
    'Encode binary fields in standard Base64 with padding, on one line. Base64url is not allowed.',
  'appended-tag':
    'If the key manager appends the tag, cut those last 16 bytes off ciphertext, and return ' +
    'them only in authenticationTag.',
  'wrong-length':
    'Encrypt the decoded bytes of plaintext without converting them to a string. Return ' +
    'only the encrypted bytes in ciphertext, without a tag, an IV or padding.',
};

/** By the invalid field of a malformed answer. */
export const FIELD_FIXES: Readonly<Record<string, string>> = {
  authenticationTag:
    "Set AES-GCM's tag length to 16 bytes (128 bits), and return the tag in " +
    'authenticationTag, in Base64.',
  initializationVector:
    'Encrypt with an IV of 12 or 16 bytes, and return it in initializationVector, in Base64.',
  ciphertextMetadata:
    'Return at most 20 bytes in ciphertextMetadata, in Base64, or leave the field out.',
  ciphertextDataIntegrityValue:
    'Return the 32 bytes of the SHA-256 hash in Base64, and not in hex.',
  xksProxyFleetSize: 'Return xksProxyFleetSize as a JSON number of at least 1, without quotes.',
};

const CHECK_ADDRESS = "Start the proxy, or correct the URL's host and port.";

export const CONNECTION_FIXES: Readonly<Record<ConnectionProblem, string>> = {
  'untrusted-certificate':
    'Let the proxy send its whole certificate chain. If its CA is private, run the check ' +
    'with --ca FILE. AWS itself trusts only public CAs.',
  'wrong-host': "Use a host that the certificate names, or issue a certificate for the URL's host.",
  'certificate-dates':
    "Give the proxy a certificate that is valid today, and check this machine's clock.",
  'plain-http': 'Serve HTTPS on this port, or put a TLS terminator in front of the proxy.',
  'tls-version': 'Enable TLS 1.2 or 1.3 in the proxy.',
  'cipher-suites': 'Enable one of these cipher suites, and do not require a client certificate.',
  'client-certificate': 'Turn off mutual TLS in the proxy and in its load balancer.',
  'not-listening': CHECK_ADDRESS,
  'unknown-host': CHECK_ADDRESS,
  other:
    "Check the URL, any firewall and the proxy's log. The proxy must answer in HTTP/1.1 " +
    'over TLS 1.2 or later.',
};

const NO_CALLS =
  'KMS can neither connect a key store nor use its keys without an answer from the proxy.';
const TIME_LIMIT =
  'KMS waits 250 ms for an answer, including network time, and then gives up the request.';
const REPEATED_IV =
  'If AES-GCM uses an IV twice with one key, the ciphertexts reveal the data that KMS sent, ' +
  'and tags can be forged.';
const ANY_CLIENT =
  "The proxy's mutual TLS keeps out AWS KMS, which has no client certificate, but lets in " +
  'clients that it should refuse.';

/** Faults that are not what a clause looks for, or that several clauses can find. */
export const CAUSES = {
  noConnection: {
    title: 'The proxy cannot be reached over HTTPS',
    why: NO_CALLS,
    fix: CONNECTION_FIXES.other,
  },
  lostConnection: {
    title: 'The proxy dropped the connection or stopped listening during the check',
    why: 'KMS fails each call that gets no answer, and its caller does not learn the cause.',
    fix:
      "Look in the proxy's log for a crash at this request or the one before it. Catch the " +
      'error, and answer with an XKS error instead.',
  },
  outage: {
    title: 'The proxy began to fail during the check, even for a request that had succeeded',
    why: "KMS's calls fail for as long as the proxy answers with server errors.",
    fix:
      "Find the first error in the proxy's log. Check that its key manager is still running, " +
      'and that the proxy releases and renews its sessions.',
  },
  brokenResponse: {
    title: "The proxy's HTTP response cannot be read",
    why: "KMS fails a call if it cannot read the proxy's answer.",
    fix:
      'Send a complete HTTP/1.1 response with a correct Content-Length, and only the ' +
      "operation's JSON as its body. If the response is too long, leave out what KMS does " +
      'not read.',
  },
  timeout: {
    title: 'The proxy leaves a request unanswered',
    why: TIME_LIMIT,
    fix:
      'Answer every request, also after an exception, and send Content-Length. Serve several ' +
      'connections at once.',
  },
  slow: {
    title: 'The proxy takes more than 250 ms to answer',
    why: TIME_LIMIT,
    fix:
      'Repeat the check on an idle machine. If it still fails, keep connections and key ' +
      'manager sessions open, serve requests in parallel, and move the proxy closer to its ' +
      'key manager.',
  },
  errorsUnderLoad: {
    title: 'The proxy fails valid requests under load',
    why: 'KMS sends up to 1,800 requests a second by default, and its callers would get errors.',
    fix:
      "Find the cause in the proxy's log, such as too few sessions with the key manager. To " +
      'shed load, answer 429 ThrottlingException.',
  },
  namelessError: {
    title: 'The proxy answers with an error that has no errorName',
    why:
      'KMS tells errors apart by errorName. Without it, callers learn only that KMS cannot ' +
      'interpret the response.',
    fix:
      'Send each error as JSON, such as {"errorName":"ValidationException"}, with the status ' +
      "that belongs to the name. This includes uncaught exceptions and the web framework's " +
      'own errors.',
  },
  deniedHealth: {
    title: 'The proxy denies access to GetHealthStatus',
    why: OPERATION_NEEDS.GetHealthStatus,
    fix:
      "Exempt /health from the proxy's authorization, because this request names no caller. " +
      'Verify only its signature.',
  },
  wrongPlaintext: {
    title: 'Decrypt does not return the data that was encrypted',
    why: 'Encrypt succeeds, but KMS cannot decrypt the result later, so the data is unreadable.',
    fix:
      'Keep the data as bytes: do not convert it to a string, trim it, or strip zeros or ' +
      'padding. Decrypt with the same key and IV as Encrypt, and verify the tag.',
  },
  wrongIntegrity: {
    title: "Encrypt's ciphertextDataIntegrityValue is wrong or missing",
    why: 'KMS computes this hash too, and fails Encrypt and GenerateDataKey unless the two match.',
    fix:
      "Join the bytes (not the Base64) of the request's additionalAuthenticatedData and the " +
      "answer's ciphertextMetadata, initializationVector, ciphertext and authenticationTag, " +
      'without lengths. Return their SHA-256 hash in Base64.',
  },
} as const satisfies Record<string, Advice>;

/** By the error with which a proxy has answered one of KMS's usual requests. */
export const ERROR_ADVICE: ReadonlyMap<string, Omit<Advice, 'why'>> = new Map([
  [
    'AuthenticationFailedException',
    {
      title: 'The proxy refuses a request that is correctly signed with --credential',
      fix:
        'Give the proxy and --credential the same access key id and secret. If they match, ' +
        "check --region, the proxy's clock, and that it verifies signatures for the service " +
        'kms-xks-proxy.',
    },
  ],
  [
    'AccessDeniedException',
    {
      title: "The proxy's authorization denies the caller that the check uses",
      fix:
        'Name a caller and a KMS key that the proxy allows with --principal ARN and --kms-key ' +
        'ARN, or allow those of this request in its policy.',
    },
  ],
  [
    'InvalidUriPathException',
    {
      title: 'The proxy does not serve the path of an operation',
      fix:
        "Set XksProxyUriPath in the credential's file to the proxy's path. Below that path, " +
        'serve /health, /keys/ID/metadata, /keys/ID/encrypt and /keys/ID/decrypt.',
    },
  ],
  [
    'KeyNotFoundException',
    {
      title: 'The proxy does not find the external key',
      fix: 'Give --key the id of an existing AES-256 key, or create that key in the key manager.',
    },
  ],
  [
    'InvalidStateException',
    {
      title: 'The proxy says that the external key or its key manager is disabled',
      fix: 'Enable it in the key manager, or name an enabled key with --key.',
    },
  ],
  [
    'InvalidKeyUsageException',
    {
      title: 'The proxy says that the external key may not be used for this operation',
      fix: 'Allow the key to encrypt and decrypt in the key manager, or name another with --key.',
    },
  ],
  [
    'InvalidCiphertextException',
    {
      title: 'The proxy cannot decrypt its own ciphertext',
      fix:
        'Give AES-GCM the same key, IV and AAD in Decrypt as in Encrypt. If the key manager ' +
        'expects the tag after the ciphertext, append authenticationTag again.',
    },
  ],
  [
    'ValidationException',
    {
      title: 'The proxy calls a valid request invalid',
      fix:
        "Relax the proxy's validation, so that it requires no field that this request lacks. " +
        'For example, GetKeyMetadata may have no kmsKeyArn, and GetHealthStatus has no ' +
        'awsPrincipalArn.',
    },
  ],
  [
    'ThrottlingException',
    {
      title: 'The proxy keeps throttling a single request',
      fix: "Raise the proxy's rate limit, or run the check when the proxy has less load.",
    },
  ],
]);

/** For the clauses that judge the content of answers, by their ids. */
export const CLAUSE_ADVICE: Readonly<Record<string, Advice>> = {
  health: {
    title: 'The proxy reports that all of its key managers are unavailable',
    why: 'KMS treats the proxy as unhealthy, and cannot connect a key store to it.',
    fix: "Restore the proxy's connection to a key manager, and report its healthStatus as ACTIVE.",
  },
  'key-metadata': {
    title: 'The proxy describes the external key as one that KMS cannot use',
    why: "KMS's CreateKey fails with XksKeyInvalidConfigurationException.",
    fix:
      'Give --key an enabled AES-256 key that may encrypt and decrypt. If the key is one ' +
      'already, let GetKeyMetadata return exactly the expected values.',
  },
  encryption: {
    title: "The proxy's ciphertexts reveal their plaintext",
    why: "The external key does not protect the data. Only KMS's own layer of encryption does.",
    fix:
      'Encrypt the whole plaintext with AES-256-GCM, using the external key and the IV that ' +
      'Encrypt returns.',
  },
  'unique-iv': {
    title: 'Encrypt uses the same IV more than once',
    why: REPEATED_IV,
    fix:
      'Generate 12 random bytes as the IV for each Encrypt. Do not use a constant, or derive ' +
      'the IV from the data.',
  },
  'earlier-ivs': {
    title: 'Encrypt repeats IVs of the run saved with --save',
    why: REPEATED_IV,
    fix:
      'Generate 12 random bytes as the IV for each Encrypt. A counter or a fixed seed repeats ' +
      'after a restart, and on a second instance.',
  },
  'no-mutual-tls': {
    title: 'The proxy requires a client certificate',
    why: 'AWS KMS no longer supports mutual TLS, so none of its requests would get through.',
    fix:
      'Turn off mutual TLS in the proxy and in its load balancer. The signature authenticates ' +
      'KMS.',
  },
  'client-certificate': {
    title: 'The proxy accepts a self-signed client certificate',
    why: ANY_CLIENT,
    fix:
      'Turn off mutual TLS for AWS KMS. If you keep it for other clients, verify each ' +
      "certificate's chain against your CA.",
  },
  'client-name': {
    title: 'The proxy accepts a client certificate with another subject',
    why: ANY_CLIENT,
    fix:
      'Turn off mutual TLS for AWS KMS. If you keep it for other clients, end the handshake ' +
      'unless the certificate has the configured subject.',
  },
  'disabled-key': {
    title: 'The proxy describes the key of --disabled-key as enabled',
    why: 'KMS would create a KMS key for an external key that its owner has disabled.',
    fix:
      'Make sure that the key is disabled in the key manager, and let GetKeyMetadata read ' +
      'keyStatus from there.',
  },
  'unusable-key': {
    title: 'The proxy says that the key of --unusable-key may encrypt and decrypt',
    why: 'KMS would create a KMS key for an external key that it cannot use.',
    fix:
      'Make sure that the key lacks one of these usages in the key manager, and let ' +
      'GetKeyMetadata read keyUsage from there.',
  },
  get: {
    title: 'The proxy does not answer GET with 405 Method Not Allowed',
    why:
      'KMS sends only POST, so its calls still work, but the specification requires this ' +
      'status.',
    fix: 'Answer GET with 405 on the paths of all four operations, before parsing the body.',
  },
  'no-plaintext-in-errors': {
    title: 'An error of the proxy contains the plaintext',
    why:
      'The sender of a refused request gets the data that KMS had encrypted, and so does any ' +
      'log of errors.',
    fix: "Use fixed texts in errorMessage. Never include a request's body or decrypted data.",
  },
  'content-type': {
    title: 'An answer of the proxy lacks the Content-Type application/json',
    why: 'The specification requires this type, so KMS may reject the answer.',
    fix: 'Set Content-Type: application/json on every answer, including errors.',
  },
};
