// What to say if a proxy that serves KMS's usual requests fails on another valid one.
import type { RequestAdvice } from '../outcomes.js';

const TOO_LARGE = 'KMS may send this much. Such calls would fail, while smaller ones work.';

/** By the id of the clause, or by a violation's `topic`. */
export const VALID_REQUESTS: Readonly<Record<string, RequestAdvice>> = {
  'later-decrypt': {
    subject: 'a ciphertext that it has decrypted before',
    why:
      'KMS decrypts a ciphertext any number of times, over any connection. The data would ' +
      'become unreadable.',
    fix:
      "Decrypt from the request's fields and the external key alone. Keep no state for a " +
      'ciphertext or a connection.',
  },
  'optional-fields': {
    subject: 'a request without an optional field',
    why: 'KMS may leave out optional fields, and those calls would fail.',
    fix:
      'Treat missing additionalAuthenticatedData as empty, in Encrypt and Decrypt, and never ' +
      'keep that of an earlier request. Do not require ciphertextDataIntegrityValueAlgorithm.',
  },
  'small-data': {
    subject: 'data of some lengths',
    why: "The length of the data depends on KMS's caller, so some calls would fail.",
    fix:
      'Accept every length from 1 to 4,300 bytes. AES-GCM needs neither padding nor whole ' +
      'blocks.',
  },
  'all-bytes': {
    subject: 'data that looks like text or padding',
    why: 'KMS sends arbitrary bytes, so calls would fail at random.',
    fix:
      'Keep the data as bytes. Do not trim it, remove padding from it, or convert it to a ' +
      'string.',
  },
  'large-data': {
    subject: 'data of 4,300 bytes',
    why: TOO_LARGE,
    fix:
      'Allow 4,300 bytes (5,736 characters of Base64) in plaintext and ciphertext, in the ' +
      'proxy and in its key manager.',
  },
  'large-additional-data': {
    subject: 'additional data of 8,192 bytes',
    why: TOO_LARGE,
    fix:
      'Allow 8,192 bytes (10,924 characters of Base64) in additionalAuthenticatedData, in the ' +
      'proxy and in its key manager.',
  },
  'additional-data-lengths': {
    subject: 'additional data of some lengths',
    why: 'KMS may send any length up to 8,192 bytes, so some calls would fail.',
    fix: 'Accept every length in additionalAuthenticatedData, and give all of it to AES-GCM.',
  },
  'long-arns': {
    subject: 'ARNs of 2,048 characters',
    why: 'KMS passes on the ARN of its caller, so callers with long ARNs could not use the key.',
    fix: 'Allow 2,048 characters in awsPrincipalArn and kmsKeyArn, in every operation.',
  },
  'largest-request': {
    subject: 'a request in which all fields have their largest size',
    why: TOO_LARGE,
    fix: 'Allow request bodies of 32 kB, in the proxy and in any server in front of it.',
  },
  'kms-operations': {
    subject: 'a kmsOperation that KMS uses',
    why:
      'KMS also calls the proxy for GenerateDataKey, GenerateDataKeyWithoutPlaintext and ' +
      'ReEncrypt. That operation would always fail.',
    fix:
      "Choose the operation by the request's path. Use requestMetadata.kmsOperation only for " +
      'logs and authorization.',
  },
  'unknown-operation': {
    subject: 'a kmsOperation that it does not know',
    why: "KMS may add operations, which would fail until the proxy's code is changed.",
    fix:
      'Accept any string in requestMetadata.kmsOperation. A policy may deny it with 403 ' +
      'AccessDeniedException, except in GetHealthStatus.',
  },
  'request-id': {
    subject: 'a kmsRequestId that is not a UUID',
    why: 'KMS does not promise a UUID, and each call with another kind of id would fail.',
    fix: 'Accept any string in requestMetadata.kmsRequestId, and only log it.',
  },
  'service-principals': {
    subject: 'a caller that is an AWS service',
    why:
      'When an AWS service calls KMS itself, awsPrincipalArn is not an ARN. Such services ' +
      'could not use the key.',
    fix: 'Accept names such as ec2.amazonaws.com and "AWS Internal" in awsPrincipalArn.',
  },
  'other-request-metadata': {
    subject: 'a ciphertext that it has made for another caller or kind of request',
    why:
      'Data is often decrypted by another caller, or through another service, than the one that ' +
      'has encrypted it. Such data would be unreadable.',
    fix:
      'Encrypt and decrypt in the same way for every requestMetadata. Do not let its fields ' +
      'choose the key, or enter the additional data.',
  },
  'optional-metadata': {
    subject: 'optional fields of requestMetadata',
    why:
      'KMS adds these fields to calls through an AWS service or a VPC endpoint, which would ' +
      'fail.',
    fix: 'Accept kmsViaService, awsSourceVpc and awsSourceVpce in requestMetadata.',
  },
  'future-fields': {
    subject: 'an unknown field in requestMetadata',
    why: 'If KMS adds a field, all calls with that field will fail.',
    fix: 'Let the JSON parser ignore unknown fields, such as addedLater in this request.',
  },
  'overlapping-requests': {
    subject: 'requests that run at the same time',
    why: 'KMS sends many requests at once, so calls would fail under load.',
    fix:
      'Give each request its own buffers, cipher object and session with the key manager. To ' +
      'repeat the failure, send 24 different requests at once.',
  },
  'earlier-ciphertexts': {
    subject: 'a ciphertext that it made in the run saved with --save',
    why:
      'KMS cannot decrypt without the proxy, so data from before the restart or rotation ' +
      'would be unreadable.',
    fix:
      'Keep every version of the key in storage that all instances share and that survives a ' +
      'restart. Record the version in ciphertextMetadata, and decrypt with that version.',
  },
  'signed-headers': {
    subject: 'a valid signature that also covers content-type',
    why:
      'The signer chooses which headers it signs. If KMS signs other headers than the proxy ' +
      'assumes, every call fails.',
    fix:
      "Build the canonical request from the names in the Authorization header's " +
      'SignedHeaders, and not from a fixed list.',
  },
  'two-credentials': {
    subject: 'the second credential (--other-credential)',
    why:
      'While a credential is rotated, KMS signs with both the old and the new one. Some calls ' +
      'would fail.',
    fix:
      "Configure both credentials for this path, and look up the secret by the request's " +
      'access key id.',
  },
};
