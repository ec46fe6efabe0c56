import { attachDetail, type ErrorDetail } from './errors/detail.js';
import { EC2_ERRORS } from './errors/ec2.js';
import { TIMEOUT_ADVICE } from './limits/timeouts.js';

const NO_ANSWER = `no HSM answered within the time limit of the request. ${TIMEOUT_ADVICE}`;

/**
 * All of Keyspan's error codes. Codes are stable because clients compare them. An error's message
 * is public, while its cause is only logged. AWS API codes are spelled as AWS spells them. HSM
 * codes begin with `Hsm`, vault codes with `Vault`, store codes with `Store`, and installation
 * codes with `Keyspan`.
 */
export const ERRORS = {
  // AWS: common to all services
  AccessDeniedException: 'the caller is not allowed to do this',
  ExpiredTokenException: 'the session of these credentials has expired',
  IncompleteSignatureException: "part of the request's signature is missing or malformed",
  InternalFailure: 'an internal error',
  InvalidSignatureException: 'the signature does not match the request, its scope or the time',
  MissingAuthenticationTokenException: 'the request is not signed',
  RequestEntityTooLargeException: 'the request is larger than the endpoint accepts',
  SerializationException: 'the request is malformed',
  ThrottlingException: 'the endpoint or the HSMs have reached a limit; try again later',
  UnknownOperationException: 'unknown action',
  UnrecognizedClientException: 'unknown caller',
  ValidationException: 'a parameter of the request is invalid',
  // AWS: CloudHSM
  CloudHsmAccessDeniedException: 'the caller is not allowed to do this',
  CloudHsmInternalFailureException: 'an internal error; the request can be retried',
  CloudHsmInvalidRequestException: 'the request is invalid, not possible now, or not supported',
  CloudHsmResourceLimitExceededException: 'a quota has been reached',
  CloudHsmResourceNotFoundException: 'unknown cluster, HSM or backup',
  CloudHsmServiceException: 'the service failed',
  CloudHsmTagException: 'a tag is invalid',
  ...EC2_ERRORS,
  // AWS: CloudWatch Logs and CloudTrail
  InvalidEventCategoryException: 'the event category is not `insight`',
  InvalidLookupAttributesException: 'the lookup attribute is invalid, or there is more than one',
  InvalidMaxResultsException: 'the page size is out of range',
  InvalidNextTokenException: 'the token is invalid, or came from a request with other parameters',
  InvalidParameterException: 'a parameter, filter pattern or token of CloudWatch Logs is invalid',
  InvalidTimeRangeException: 'the time range is invalid',
  ResourceAlreadyExistsException: 'the log group exists already',
  ResourceNotFoundException: 'unknown log group or stream',
  ServiceUnavailableException: 'a machine that the request needs does not answer; try again',
  // AWS: IAM and STS
  DeleteConflict: 'other resources are still attached to this one and must be removed first',
  EntityAlreadyExists: 'a user, group, role or policy with this name exists',
  InvalidInput: 'a parameter conflicts with the others',
  InvalidParameterValue: 'a value is invalid for EC2, or session tags conflict with each other',
  NoSuchEntity: 'unknown user, group, role, policy or access key',
  PackedPolicyTooLarge: "the session's policies and tags do not fit into its token",
  PolicyNotAttachable: 'the policy is reserved for a service-linked role',
  UnmodifiableEntity: 'only its service may change a service-linked role',
  // AWS: KMS
  AlreadyExistsException: 'a resource with this name exists',
  CloudHsmClusterInUseException:
    'the CloudHSM cluster, or a related one, already belongs to a key store',
  CloudHsmClusterInvalidConfigurationException:
    'the CloudHSM cluster has too few active HSMs, or its security group lacks rules',
  CloudHsmClusterNotActiveException: 'the CloudHSM cluster is not initialized and activated',
  CloudHsmClusterNotFoundException: 'unknown CloudHSM cluster',
  CloudHsmClusterNotRelatedException:
    'the CloudHSM cluster does not share a backup history with that of the key store',
  ConflictException: 'an automatic rotation of the key is about to begin',
  CustomKeyStoreHasCMKsException: 'the key store still has KMS keys',
  CustomKeyStoreInvalidStateException: 'the connection state of the key store does not allow this',
  CustomKeyStoreNameInUseException: 'another key store has this name',
  CustomKeyStoreNotFoundException: 'unknown key store',
  DependencyTimeoutException: NO_ANSWER,
  DisabledException: 'the KMS key is disabled',
  DryRunOperationException: 'the request would have succeeded, but the DryRun option is set',
  ExpiredImportTokenException: 'the import token has expired; get a new one',
  IncorrectKeyException: 'the ciphertext was encrypted under another KMS key',
  IncorrectKeyMaterialException: 'the key material does not match the KMS key, or is not new',
  IncorrectTrustAnchorException:
    'the certificate is not the one with which the CloudHSM cluster was initialized',
  InvalidAliasNameException: 'the alias name is invalid',
  InvalidArnException: 'an ARN is invalid',
  InvalidCiphertextException:
    'the ciphertext is not from this service, is damaged, or is bound to another encryption ' +
    'context',
  InvalidGrantIdException: 'the key has no grant with this id',
  InvalidGrantTokenException: 'the grant token did not come from CreateGrant',
  InvalidImportTokenException: 'the import token is invalid, or for another KMS key',
  InvalidKeyUsageException: "the KMS key's usage does not allow this operation",
  InvalidMarkerException: 'the marker did not come from a list call',
  KeyUnavailableException: 'the KMS key is temporarily unavailable; try again',
  KMSInvalidMacException: 'the MAC is wrong',
  KMSInvalidSignatureException: 'the signature is wrong',
  KMSInternalException: 'an internal error; the request can be retried',
  KMSInvalidStateException: 'the state of the KMS key does not allow this',
  LimitExceededException: 'a quota has been reached',
  MalformedPolicyDocumentException: 'the policy is malformed',
  NotAuthorizedException: 'the name is reserved',
  NotFoundException: 'unknown key or alias',
  TagException: 'a tag is invalid',
  UnsupportedOperationException: 'the operation is not supported, or not for this key',
  XksKeyAlreadyInUseException: 'another KMS key of the key store uses the external key',
  XksKeyInvalidConfigurationException:
    'the external key is disabled, or is not an AES key that can encrypt and decrypt',
  XksKeyNotFoundException: 'the external key store proxy does not know this key',
  XksProxyIncorrectAuthenticationCredentialException:
    'the external key store proxy refused the credential',
  XksProxyInvalidConfigurationException: 'the external key store proxy is not configured correctly',
  XksProxyInvalidResponseException: 'the external key store proxy returned an invalid response',
  XksProxyUriEndpointInUseException: 'another key store has the same private DNS name',
  XksProxyUriInUseException: 'another key store has the same proxy and path',
  XksProxyUriUnreachableException:
    'the external key store proxy cannot be reached, or all its key managers are unavailable',
  XksProxyVpcEndpointServiceInUseException: 'another key store has the same endpoint service',
  XksProxyVpcEndpointServiceInvalidConfigurationException:
    "the endpoint service does not meet KMS's requirements",
  XksProxyVpcEndpointServiceNotFoundException:
    'the endpoint service is unknown, or does not allow KMS',
  // HSM: errors returned by an HSM's authority
  HsmAlreadyExists: 'the HSM already has a user or key with this name',
  HsmAttributeRefused: 'a key attribute cannot have this value',
  HsmBadFrame: 'the frame is malformed',
  HsmBadRecord: 'a masked object or record is not authentic or not readable',
  HsmBusy: "the HSM's queue is full",
  HsmCredentialsRefused: 'wrong user name or password',
  HsmDataInvalid: 'the data or its authentication tag is wrong',
  HsmDeadlineExceeded: 'the deadline passed before the HSM started the request',
  HsmDeviceError: 'the token failed',
  HsmEpochStale: 'the frame refers to an earlier membership of the cluster',
  HsmFactorRefused: 'the key cannot be registered, or it did not sign a token of this login',
  HsmFull: 'the cluster holds as many keys or certificates as CloudHSM allows',
  HsmKeyNotFound: 'the HSM has no such key, or the session may not see it',
  HsmKeyUnproven: "the HSM's copy of the key failed its integrity check",
  HsmMechanismInvalid: 'the HSM does not support this mechanism for this key',
  HsmMechanismParamInvalid: "the mechanism's parameter is invalid",
  HsmMfaRequired: 'the user must log in with a second factor',
  HsmMtlsRefused: 'the trust anchors or the enforcement of mutual TLS cannot be changed this way',
  HsmMtlsRequired: 'the cluster enforces mutual TLS, and the client has no trusted certificate',
  HsmNotLoggedIn: 'the request needs a logged-in session',
  HsmPartMissing: 'a part of Keyspan is missing or damaged; run keyspan doctor',
  HsmPhase: 'the operation is not allowed in the present state of the HSM',
  HsmProtocol: 'hello frames do not match: version, HSM id or cluster id',
  HsmQuorumRefused: 'Quorum Failed',
  HsmQuorumRequired: 'Quorum approval is required for this operation',
  HsmQuorumValueRefused: 'the service cannot require this number of approvals now',
  HsmRecordStale: 'the HSM has a newer record of this key, or a different one of the same revision',
  HsmRoleRefused: "the user's role does not allow this",
  HsmUsageRefused: "the key's attributes do not allow this",
  HsmUserLocked: 'the user is locked after too many wrong passwords',
  HsmUserNotFound: 'unknown user',
  HsmWritesLimited: 'the cluster is in limited-write mode while its HSM type changes',
  // vault: errors that a vault returns to KMS
  VaultBusy: 'the queues of all HSMs are full',
  VaultDataInvalid: 'the data or its authentication tag is wrong',
  VaultKeyMissing: 'no HSM holds this key',
  VaultNotDurable:
    'the key could not be stored on as many HSMs as the key-availability rule requires',
  VaultTimeout: NO_ANSWER,
  VaultUnavailable: 'no HSM is active',
  VaultUnsupported: 'the vault does not support this for the key',
  // store
  StoreClosed: 'the store is closed',
  StoreCompacted: 'the requested revision was compacted',
  StoreConflict: 'a value changed between reading and writing; read it again',
  StoreCorrupt: 'a stored value cannot be read or decrypted',
  StoreFailed: 'the store could not read or write its files',
  StoreFenced: 'the leader changed during the request, which may or may not have taken effect',
  StoreFull: 'etcd has used up its space quota and refuses changes',
  StoreInUse: 'another daemon uses this store',
  StoreOutcomeUnknown: 'etcd stopped answering during a change, which may or may not have happened',
  StoreSessionLost: 'the store session ended, and its entries were deleted',
  StoreTooLarge: 'a key, a value or a commit exceeds its limit',
  StoreUnavailable: 'etcd did not answer within the deadline; nothing was changed',
  StoreVersion: 'the store was written by a newer version of Keyspan',
  // the installation
  KeyspanBackupRefused: 'the backup is truncated, altered, or encrypted with another key',
  KeyspanConfig: 'the configuration or the home cannot be used',
  KeyspanConnection: 'the connection failed or was lost',
  KeyspanDeadlineExceeded: 'the deadline passed',
  KeyspanNotRunning: 'no daemon is running for this home',
  KeyspanRefused: 'the daemon refuses the request in its present state',
  KeyspanUnavailable: 'the leader or another machine cannot be reached; the request had no effect',
  KeyspanUsage: 'the command was called incorrectly',
  KeyspanFileFormat: 'the file was not written by `keyspan encrypt`, or it was changed',
} as const;

/** One of the codes in docs/reference/errors.md. */
export type ErrorCode = keyof typeof ERRORS;

interface KeyspanErrorOptions {
  readonly cause?: unknown;
  /** @internal */
  readonly detail?: ErrorDetail | undefined;
}

/**
 * An expected failure, with a stable code, a message for the caller, and a cause that is only
 * logged.
 */
export class KeyspanError extends Error {
  override readonly name = 'KeyspanError';
  readonly code: ErrorCode;
  /** @internal */
  declare readonly detail?: ErrorDetail;

  constructor(code: ErrorCode, message: string = ERRORS[code], options?: KeyspanErrorOptions) {
    super(message, options);
    this.code = code;
    attachDetail(this, options?.detail);
  }
}

/** Whether `value` is a KeyspanError, and has `code` if one is given. */
export function isKeyspanError(value: unknown, code?: ErrorCode): value is KeyspanError {
  return value instanceof KeyspanError && (code === undefined || value.code === code);
}

/**
 * Whether an error says no more than its code does.
 * @internal
 */
export const hasDefaultMessage = ({ code, message }: { code: string; message: string }): boolean =>
  isErrorCode(code) && message === ERRORS[code];

/** Whether a code is only for the log and is never shown to callers of an AWS API. */
export const isInternal = (code: ErrorCode): boolean => /^(Hsm|Vault|Store|Keyspan)/.test(code);

/** Whether `code` is a known error code. Use it to validate codes received from a peer. */
export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === 'string' && Object.hasOwn(ERRORS, code);
}
