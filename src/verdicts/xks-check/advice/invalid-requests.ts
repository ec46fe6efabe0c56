// What to say if a proxy accepts a request that it must refuse.
import type { RequestAdvice } from '../outcomes.js';

const ANYONE =
  'Only the signature shows that a request is from KMS. Others could call the proxy without ' +
  "the secret, and bypass KMS's policies.";
const FORGED = 'Whoever sees one request of KMS could use its signature for requests of their own.';
const UNNOTICED = 'KMS relies on the proxy to refuse a ciphertext that was damaged or forged.';
const NOT_FROM_KMS =
  'KMS does not send such a request, but the specification requires an error. A success ' +
  'hides that the input was not understood.';

/** By the id of the clause. */
export const INVALID_REQUESTS: Readonly<Record<string, RequestAdvice>> = {
  'altered-tag': {
    subject: 'a ciphertext whose authentication tag was altered',
    why: UNNOTICED,
    fix:
      'Let AES-GCM verify all 16 bytes of authenticationTag before Decrypt returns anything. ' +
      'Many libraries do so only in their final step.',
  },
  'altered-ciphertext': {
    subject: 'a ciphertext that was altered',
    why: UNNOTICED,
    fix:
      'Use the tag that AES-GCM computes over the whole ciphertext, and verify it in every ' +
      'Decrypt.',
  },
  'altered-iv': {
    subject: 'a ciphertext whose IV was altered',
    why: UNNOTICED,
    fix: "Give AES-GCM the request's whole initializationVector, and verify the tag.",
  },
  'always-authenticated': {
    subject: 'an altered ciphertext in some kinds of request',
    why: UNNOTICED,
    fix: "Verify the tag in every Decrypt, whatever the ciphertext's size and the requestMetadata.",
  },
  'part-lengths': {
    subject: 'a tag or an IV of the wrong length',
    why:
      'KMS relies on the proxy to notice any change to these parts, and a short tag is easier ' +
      'to forge.',
    fix:
      'Before decrypting, require 16 bytes in authenticationTag, and 12 or 16 in ' +
      'initializationVector. Do not cut or pad either.',
  },
  'altered-additional-data': {
    subject: 'a Decrypt whose additional data differs from that of Encrypt',
    why:
      'KMS uses the additional data to bind a ciphertext to its context. The proxy would ' +
      'decrypt it in another context too.',
    fix:
      'Decode additionalAuthenticatedData from Base64, and give all of its bytes to AES-GCM ' +
      'as the AAD, in Encrypt and Decrypt. Do not convert them to text. This changes the tags, ' +
      'so if ciphertexts are in use, mark the new format in ciphertextMetadata.',
  },
  'altered-metadata': {
    subject: 'a ciphertext whose ciphertextMetadata was altered or left out',
    why:
      'KMS stores the metadata with the ciphertext, and relies on the proxy to notice a ' +
      'change, such as another key version.',
    fix:
      'Let the tag cover the metadata. In Encrypt and Decrypt, give AES-GCM this AAD: the ' +
      'length of additionalAuthenticatedData (2 bytes, big-endian), that data, the length of ' +
      'ciphertextMetadata (1 byte), and the metadata. If ciphertexts are in use, mark the new ' +
      'format in the metadata, so that they can still be decrypted.',
  },
  'metadata-boundary': {
    subject: 'bytes that were moved between ciphertextMetadata and the additional data',
    why: 'A ciphertext can be decrypted with other additional data than KMS gave to Encrypt.',
    fix:
      "Put each part's length before it in AES-GCM's AAD: 2 bytes (big-endian) before " +
      'additionalAuthenticatedData, and 1 byte before ciphertextMetadata. If ciphertexts are ' +
      'in use, mark the new format in the metadata, so that they can still be decrypted.',
  },
  unsigned: {
    subject: 'a request without a signature',
    why: ANYONE,
    fix:
      'Require an AWS Signature Version 4 on all four paths, including this one. Refuse a ' +
      'request that has no Authorization header.',
  },
  'malformed-authentication': {
    subject: 'a request whose authentication is incomplete or malformed',
    why: ANYONE,
    fix:
      'Serve a request only after its signature has been verified. If a header is missing, has ' +
      'another scheme or cannot be parsed, answer 401 AuthenticationFailedException.',
  },
  'malformed-body': {
    subject: 'a body that is not a JSON object',
    why: NOT_FROM_KMS,
    fix: 'Answer 400 ValidationException unless the body can be parsed, and is an object.',
  },
  'wrong-secret': {
    subject: 'a signature made with the wrong secret',
    why: ANYONE,
    fix:
      "Compute each request's AWS Signature Version 4 with the credential's secret, and " +
      "compare it with the signature in the Authorization header. That header's SignedHeaders " +
      'names the headers to include.',
  },
  'unknown-access-key': {
    subject: 'an access key id that it does not know',
    why:
      'KMS names its credential by this id. A key store with a wrong or retired id would keep ' +
      'working.',
    fix:
      'Look up the secret by the id after Credential= in the Authorization header, and refuse ' +
      'any other id.',
  },
  'whole-signature': {
    subject: 'a signature that is incomplete or wrong in one digit',
    why: ANYONE,
    fix: 'Require 64 hex digits, and compare all of them in constant time.',
  },
  'other-body': {
    subject: 'a signature that was made for another body',
    why: FORGED,
    fix:
      'Put the SHA-256 hash of the received body into the canonical request. Do not take the ' +
      'hash from x-amz-content-sha256.',
  },
  'reused-signature': {
    subject: 'the signature of a previous request with a new body',
    why: FORGED,
    fix:
      "Verify each request's signature. Do not cache the result for an Authorization header " +
      'or a connection.',
  },
  'other-path': {
    subject: 'a signature that was made for another path',
    why: FORGED,
    fix: 'Put the whole received path into the canonical request, with its prefix and key id.',
  },
  'other-service': {
    subject: 'a signature that was made for another service',
    why: 'KMS signs only for the service kms-xks-proxy, so such a request is not from KMS.',
    fix:
      'Derive the signing key with the fixed name kms-xks-proxy, and not with the service in ' +
      'the Authorization header.',
  },
  'old-signature': {
    subject: 'a signature that is two days old',
    why: 'Whoever has recorded a request of KMS can replay it days later.',
    fix: "Refuse a request whose X-Amz-Date is more than five minutes behind the proxy's clock.",
  },
  'future-signature': {
    subject: 'a signature that is dated two days ahead',
    why:
      'KMS signs with the current time. A request that is dated ahead can be replayed until ' +
      'that date.',
    fix: "Refuse a request whose X-Amz-Date is more than five minutes ahead of the proxy's clock.",
  },
  'two-credentials': {
    subject: "one credential's access key id with the other's secret",
    why: 'The holder of one secret can pass for the holder of the other, such as KMS.',
    fix:
      'Verify a signature only with the secret of its access key id. Do not try the other ' +
      'secrets.',
  },
  authorization: {
    subject: 'the caller that it should deny (--denied-principal)',
    why: "A caller whom KMS's policies allow could use the key against the proxy's own policy.",
    fix:
      "Check requestMetadata.awsPrincipalArn against the proxy's policy in GetKeyMetadata, " +
      'Encrypt and Decrypt. Make sure that the policy denies this caller, whatever the other ' +
      'fields of requestMetadata are.',
  },
  'unknown-key': {
    subject: 'a key id that does not exist',
    why:
      'With a mistyped or deleted key, KMS would get no error, and data would be encrypted ' +
      'under an unintended key.',
    fix:
      'Look up the exact id in every operation, and never create a key or fall back to ' +
      "another. If the key manager has created the key in this request's path, you can delete " +
      'it: each run uses a new id.',
  },
  'other-key': {
    subject: 'a ciphertext that was made with another key id',
    why:
      'Each KMS key needs its own external key. Otherwise, disabling one key does not cut off ' +
      'its data.',
    fix:
      "Choose the key by the id in the request's path. Make sure that --other-key is not an " +
      'alias of --key.',
  },
  'disabled-key': {
    subject: 'a request for a disabled key',
    why: 'Disabling the external key is how its owner cuts off KMS. KMS could go on using the key.',
    fix: "Check the key's current state in both Encrypt and Decrypt.",
  },
  'unusable-key': {
    subject: "an operation that the key's usage does not allow",
    why: 'KMS could go on using the key for an operation that its owner has withdrawn.',
    fix: "Require ENCRYPT in the key's usage for Encrypt, and DECRYPT for Decrypt.",
  },
  'unknown-path': {
    subject: 'a path that is not part of its API',
    why: 'KMS relies on this error to report a wrong XksProxyUriPath.',
    fix:
      'Match the whole path, including its prefix, and refuse all paths but those of the four ' +
      'operations.',
  },
  'missing-plaintext': {
    subject: 'an Encrypt without a plaintext',
    why: NOT_FROM_KMS,
    fix: 'Require the field plaintext. Do not treat a missing field as empty data.',
  },
  'invalid-plaintext': {
    subject: 'a plaintext that is not Base64',
    why: NOT_FROM_KMS,
    fix: 'Decode plaintext strictly. Some Base64 decoders skip invalid characters.',
  },
  'invalid-ciphertext': {
    subject: 'a ciphertext that is not Base64',
    why: NOT_FROM_KMS,
    fix: 'Decode ciphertext strictly. Some Base64 decoders skip invalid characters.',
  },
  'missing-metadata': {
    subject: 'a request without requestMetadata',
    why:
      'KMS always names the caller in requestMetadata. Without it, the proxy can neither ' +
      'authorize nor log who uses a key.',
    fix: 'Require requestMetadata in GetKeyMetadata, Encrypt and Decrypt.',
  },
  algorithm: {
    subject: 'an encryptionAlgorithm other than AES_GCM',
    why:
      'KMS sends only AES_GCM today. If it adds an algorithm, the proxy could use the wrong ' +
      'one without an error.',
    fix: 'Require encryptionAlgorithm to be AES_GCM, in both Encrypt and Decrypt.',
  },
  'integrity-algorithm': {
    subject: 'an integrity algorithm other than SHA_256',
    why:
      'KMS sends only SHA_256 today. If it adds an algorithm, it could get a wrong hash ' +
      'instead of a clear error.',
    fix: 'If ciphertextDataIntegrityValueAlgorithm is present, require it to be SHA_256.',
  },
};
