// What to say of the faults that do not depend on the kind of request.
import { CONNECTION_FIXES, FIXES } from '../../../protocol/xks/fixes.js';
import type { XksOperation } from '../../../protocol/xks/operations.js';
import type { Advice } from '../outcomes.js';

export const OPERATION_NEEDS: Readonly<Record<XksOperation, string>> = {
  GetHealthStatus: 'KMS cannot create or connect a key store unless GetHealthStatus succeeds.',
  GetKeyMetadata: 'KMS cannot create a KMS key unless GetKeyMetadata succeeds.',
  Encrypt: "KMS's Encrypt and GenerateDataKey fail whenever the proxy's Encrypt does.",
  Decrypt: "KMS cannot decrypt its callers' data unless the proxy's Decrypt succeeds.",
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
    fix: FIXES.brokenResponse,
  },
  timeout: {
    title: 'The proxy leaves a request unanswered',
    why: TIME_LIMIT,
    fix: FIXES.timeout,
  },
  slow: {
    title: 'The proxy takes more than 250 ms to answer',
    why: TIME_LIMIT,
    fix:
      'Repeat the check on an idle machine. If it still fails, keep connections and key ' +
      'manager sessions open, serve requests in parallel, and move the proxy closer to its ' +
      'key manager.',
  },
  slowKind: {
    title: 'The proxy takes more than 250 ms to answer one kind of request',
    why: TIME_LIMIT,
    fix:
      'Find out why this request takes a slower path than others. Compare its size, its key and ' +
      'its requestMetadata with those of a request for a data key of 32 bytes.',
  },
  slowConnection: {
    title: 'The proxy takes more than 250 ms to answer over a new connection',
    why: `${TIME_LIMIT} A request that needs a new connection would fail.`,
    fix:
      'Share the sessions with the key manager between connections, and look up nothing when a ' +
      'client connects. The time includes the TLS handshake, so run the check about as close ' +
      "to the proxy as KMS's region is.",
  },
  busyMachine: {
    title: 'This machine is too busy to time the proxy',
    why: 'The check itself was stalled so often that it cannot tell whether the proxy is too slow.',
    fix: 'Repeat the check on an idle machine, or with a lower --rate.',
  },
  secondKey: {
    title: 'The proxy fails once a second key is used',
    why: 'Each KMS key has its own external key. Data could be unreadable or unprotected.',
    fix:
      "Choose the key by the id in each request's path, in both Encrypt and Decrypt, and treat " +
      'all keys alike. Make the id a part of the name of anything that the proxy caches.',
  },
  confusedKeys: {
    title: 'The proxy confuses the keys of requests that run at the same time',
    why: 'Data would be encrypted under the wrong key, and could not be decrypted later.',
    fix: 'Keep the key with its request, and not in a variable or session that requests share.',
  },
  errorsUnderLoad: {
    title: 'The proxy fails valid requests under load',
    why: 'KMS sends up to 1,800 requests a second by default, and its callers would get errors.',
    fix:
      "Find the cause in the proxy's log, such as too few sessions with the key manager. To " +
      'shed load, answer 429 ThrottlingException.',
  },
  occasionalError: {
    title: 'The proxy fails a valid request now and then',
    why: "The request succeeded when the check repeated it, but KMS's caller gets the error.",
    fix: FIXES.otherError,
  },
  sharedState: {
    title: 'Some answers of the proxy are wrong, although others to such requests are right',
    why: 'Calls to KMS fail at random, and data is lost if its ciphertext is wrong.',
    fix:
      'The likely cause is state that requests share. Give each request its own buffers, cipher ' +
      "object and session with the key manager. If the key rotates, read the key's version " +
      'once for each request, and keep the old versions.',
  },
  rareRepeatedIv: {
    title: 'Encrypt repeats an IV under load',
    why: REPEATED_IV,
    fix:
      'The likely cause is state that requests share, such as a buffer or a counter that wraps ' +
      'around. Generate 12 random bytes as the IV for each Encrypt.',
  },
  lostKey: {
    title: 'The proxy can no longer decrypt a ciphertext from the start of the check',
    why: 'KMS cannot decrypt without the proxy, so older data would become unreadable.',
    fix:
      'If the key was rotated, keep its old versions. Record the version in ciphertextMetadata, ' +
      'and decrypt with that version.',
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
    fix: FIXES.deniedHealth,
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
      fix: `${FIXES.signature} The check signs for the region in --region.`,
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
      fix: `${FIXES.path} The check reads XksProxyUriPath from the credential's file.`,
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
      fix: FIXES.validation,
    },
  ],
  [
    'ThrottlingException',
    {
      title: 'The proxy keeps throttling a single request',
      fix: FIXES.throttling,
    },
  ],
]);

/** For the clauses that judge the content of answers, by their ids. */
export const CLAUSE_ADVICE: Readonly<Record<string, Advice>> = {
  health: {
    title: 'The proxy reports that all of its key managers are unavailable',
    why: 'KMS treats the proxy as unhealthy, and cannot connect a key store to it.',
    fix: FIXES.noKeyManager,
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
      'Generate 12 random bytes as the IV for each Encrypt. Do not use a constant or a counter ' +
      'that wraps around, or derive the IV from the data.',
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
