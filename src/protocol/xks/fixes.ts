// How to repair a proxy that fails a valid request. `xks check` and KMS's key stores both use this.
import type { ConnectionProblem } from './connection-errors.js';
import type { FailureDetail, XksFailure, XksFault } from './failure.js';
import type { XksOperation } from './operations.js';

const ANSWER_FORMATS: Readonly<Record<XksOperation, string>> = {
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
const ANSWER_FIXES: Partial<Record<FailureDetail['kind'], string>> = {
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
const FIELD_FIXES: Readonly<Record<string, string>> = {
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
    'Let the proxy send its whole certificate chain. If its CA is private, name it ' +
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
  'hang-up':
    "Look in the proxy's log for a crash, and check any firewall. If a load balancer ends TLS, " +
    'it must forward in the protocol that the proxy expects, HTTP or HTTPS.',
  other:
    "Check the URL, any firewall and the proxy's log. The proxy must answer in HTTP/1.1 " +
    'over TLS 1.2 or later.',
};

export const FIXES = {
  brokenResponse:
    'Send a complete HTTP/1.1 response with a correct Content-Length, and only the ' +
    "operation's JSON as its body. If the response is too long, leave out what KMS does " +
    'not read.',
  timeout:
    'Answer every request, also after an exception, and send Content-Length. Serve several ' +
    'connections at once.',
  deniedHealth:
    "Exempt /health from the proxy's authorization, because this request names no caller. " +
    'Verify only its signature.',
  validation:
    "Relax the proxy's validation, so that it requires no field that this request lacks. " +
    'For example, GetKeyMetadata may have no kmsKeyArn, and GetHealthStatus has no ' +
    'awsPrincipalArn.',
  noKeyManager:
    "Restore the proxy's connection to a key manager, and report its healthStatus as ACTIVE.",
  signature:
    'Use the same access key id and secret on both sides. If they match, check the region, ' +
    "the proxy's clock, and that it verifies signatures for the service kms-xks-proxy. The " +
    'signature covers the Host header, with any port, and the whole path, so a load balancer ' +
    'must not change them. Build the canonical request from the headers that SignedHeaders ' +
    'names, in the Authorization header.',
  path:
    "Set XksProxyUriPath to the proxy's path. Below that path, serve /health, " +
    '/keys/ID/metadata, /keys/ID/encrypt and /keys/ID/decrypt.',
  throttling: "Raise the proxy's rate limit, or try again when the proxy has less load.",
  otherError:
    "Find the cause of this error in the proxy's log, and check that the proxy can use " +
    'its key manager.',
  namelessError:
    'Check that the URL and XksProxyUriPath lead to the proxy, and that it serves POST on ' +
    'this path. If so, find the cause in its log.',
} as const;

const FAULT_FIXES: Partial<Record<XksFault, string>> = {
  Unreachable: CONNECTION_FIXES.other,
  TimedOut: FIXES.timeout,
  AuthenticationFailedException: FIXES.signature,
  AccessDeniedException: FIXES.deniedHealth,
  InvalidUriPathException: FIXES.path,
  ThrottlingException: FIXES.throttling,
  ValidationException: FIXES.validation,
};

/** The fix for an answer that has the status 200, but is malformed. */
export function findAnswerFix(operation: XksOperation, detail: FailureDetail | undefined): string {
  const fix =
    detail?.kind === 'invalid-field'
      ? FIELD_FIXES[detail.field]
      : detail && ANSWER_FIXES[detail.kind];
  return fix ?? ANSWER_FORMATS[operation];
}

/** The fix for a failure of GetHealthStatus, or for one that any operation would have met. */
export function findProxyFix({ fault, detail, status }: XksFailure): string {
  if (detail?.kind === 'connection') return CONNECTION_FIXES[detail.problem];
  if (detail?.kind === 'no-key-manager') return FIXES.noKeyManager;
  if (detail?.kind === 'too-long') return FIXES.brokenResponse;
  if (fault !== 'Malformed') return FAULT_FIXES[fault] ?? FIXES.otherError;
  return status === undefined ? findAnswerFix('GetHealthStatus', detail) : FIXES.namelessError;
}
