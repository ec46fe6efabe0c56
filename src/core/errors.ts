import { attachAwsMessage } from './errors/aws-message.js';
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
  InvalidSignatureException:
    'the signature is wrong, or its credential scope or its date is invalid',
  MissingAuthenticationTokenException: 'the request is not signed',
  RequestEntityTooLargeException: 'the request is larger than the endpoint accepts',
  SerializationException: 'the request is malformed',
  ThrottlingException: 'the endpoint or the HSMs have reached a limit; try again later',
  UnknownOperationException: 'unknown action',
  UnrecognizedClientException: 'unknown caller',
  ValidationException: 'a parameter of the request is invalid',
  // AWS: CloudHSM
  CloudHsmAccessDeniedException: 'the caller lacks an EC2 permission that CloudHSM needs',
  CloudHsmInternalFailureException: 'an internal error; the request can be retried',
  CloudHsmInvalidRequestException:
    "the request is invalid or unsupported, or the resource's current state does not allow it",
  CloudHsmResourceLimitExceededException: 'a quota has been reached',
  CloudHsmResourceNotFoundException: 'unknown cluster, HSM, backup or subnet',
  CloudHsmServiceException: 'the service failed',
  CloudHsmTagException: 'a tag is invalid',
  ...EC2_ERRORS,
  // AWS: CloudWatch Logs and CloudTrail
  InvalidEventCategoryException: 'EventCategory must be `insight`, or omitted',
  InvalidLookupAttributesException:
    'the request has an invalid lookup attribute, or more than one lookup attribute',
  InvalidMaxResultsException: 'the page size is out of range',
  InvalidNextTokenException:
    'the NextToken is invalid, or came from a request with other parameters',
  InvalidParameterException:
    'a request to CloudWatch Logs has an invalid parameter, filter pattern or pagination token',
  InvalidTimeRangeException: 'the time range is invalid',
  ResourceAlreadyExistsException: 'the log group exists already',
  ResourceNotFoundException: 'unknown log group or stream',
  ServiceUnavailableException: 'a machine that the request needs does not answer; try again',
  // AWS: IAM and STS
  DeleteConflict: 'other resources are still attached to this one and must be removed first',
  EntityAlreadyExists: 'a user, group, role or policy with this name exists',
  InvalidInput: 'a parameter conflicts with the others',
  InvalidParameterValue:
    'an EC2 parameter has an invalid value, or the session tags of an STS request conflict',
  NoSuchEntity: 'unknown user, group, role, policy or access key',
  PackedPolicyTooLarge: 'the session policies and session tags are too large for the session token',
  PolicyNotAttachable: 'the policy is reserved for a service-linked role',
  UnmodifiableEntity: 'a service-linked role can be changed only by the service that owns it',
  // AWS: KMS
  AlreadyExistsException: 'a resource with this name exists',
  CloudHsmClusterInUseException:
    'a key store already uses this CloudHSM cluster, or a cluster with the same backup history',
  CloudHsmClusterInvalidConfigurationException:
    'the CloudHSM cluster has too few active HSMs, or its security group lacks a required rule',
  CloudHsmClusterNotActiveException: 'the CloudHSM cluster is not initialized and activated',
  CloudHsmClusterNotFoundException: 'unknown CloudHSM cluster',
  CloudHsmClusterNotRelatedException:
    "the CloudHSM cluster does not share a backup history with the key store's current cluster",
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
  InvalidGrantIdException: 'the grant id is not hexadecimal',
  InvalidGrantTokenException: 'the grant token did not come from CreateGrant',
  InvalidImportTokenException: 'the import token is invalid, or for another KMS key',
  InvalidKeyUsageException: "the KMS key's usage does not allow this operation",
  InvalidMarkerException: 'the Marker is not a NextMarker from an earlier response',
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
  UnsupportedOperationException:
    'the operation is not supported at all, or is not supported for this key',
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
    'the endpoint service does not exist, or KMS is not one of its allowed principals',
  // HSM: errors returned by an HSM's authority
  HsmAlreadyExists: 'the HSM already has a user or key with this name',
  HsmAttributeRefused: 'a key attribute cannot have this value',
  HsmBadFrame: 'a message to the HSM is malformed',
  HsmBadRecord: 'the HSM cannot read or authenticate an encrypted key or a stored record',
  HsmBusy: "the HSM's queue is full",
  HsmCredentialsRefused: 'wrong user name or password',
  HsmDataInvalid: 'the data or its authentication tag is wrong',
  HsmDeadlineExceeded: 'the deadline passed before the HSM started the request',
  HsmDeviceError: 'the token failed',
  HsmEpochStale: 'an HSM joined or left the cluster after the request was sent',
  HsmFactorRefused:
    'the public key for MFA or quorum approval was refused, or a signed token is invalid',
  HsmFull: 'the cluster holds as many keys or certificates as CloudHSM allows',
  HsmKeyNotFound: 'the HSM has no such key, or the session may not see it',
  HsmKeyUnproven: "the HSM's copy of the key failed its integrity check",
  HsmMechanismInvalid: 'the HSM does not support this mechanism for this key',
  HsmMechanismParamInvalid: "the mechanism's parameter is invalid",
  HsmMfaRequired: 'the user must log in with a second factor',
  HsmMtlsRefused: 'the HSM refuses this change to its mutual TLS settings',
  HsmMtlsRequired: 'the cluster enforces mutual TLS, and the client has no trusted certificate',
  HsmNotLoggedIn: 'the request needs a logged-in session',
  HsmPartMissing: 'a part of Keyspan is missing or damaged; run keyspan doctor',
  HsmPhase: 'the operation is not allowed in the present state of the HSM',
  HsmProtocol: 'a message to or from an HSM breaks the protocol, or names the wrong cluster or HSM',
  HsmQuorumRefused: 'Quorum Failed',
  HsmQuorumRequired: 'Quorum approval is required for this operation',
  HsmQuorumValueRefused:
    'the quorum value exceeds the number of admins, or conflicts with another quorum value',
  HsmRecordStale: 'the HSM already has a newer or conflicting revision of this key',
  HsmRoleRefused: "the user's role does not allow this",
  HsmUsageRefused: "the key's attributes do not allow this",
  HsmUserLocked: 'the user is locked after too many wrong passwords',
  HsmUserNotFound: 'unknown user',
  HsmWritesLimited: 'the cluster is in limited-write mode while its HSM type changes',
  // vault: errors that a vault returns to KMS
  VaultBusy: 'the queues of all HSMs are full',
  VaultDataInvalid: 'the data or its authentication tag is wrong',
  VaultKeyMissing: 'no HSM holds this key',
  VaultNotDurable: 'the key could not be stored on the required number of HSMs',
  VaultTimeout: NO_ANSWER,
  VaultUnavailable: 'no HSM is active',
  VaultUnsupported: 'the cluster or key store that holds the key does not support this operation',
  // store
  StoreClosed: 'the store is closed',
  StoreCompacted: 'the database no longer has the requested revision',
  StoreConflict: 'a value changed between reading and writing; read it again',
  StoreCorrupt: 'a stored value cannot be read or decrypted',
  StoreFailed: 'the store could not read or write its files',
  StoreFenced: 'the leader changed during the request, which may or may not have taken effect',
  StoreFull: 'etcd has used up its space quota and refuses changes',
  StoreInUse: 'another daemon or program uses this store',
  StoreOutcomeUnknown:
    'etcd stopped answering during a write; the write may or may not have taken effect',
  StoreSessionLost: 'the daemon lost its database lease, so its temporary entries were deleted',
  StoreTooLarge: 'a database key, value or transaction is too large',
  StoreUnavailable: 'etcd did not answer within the deadline; nothing was changed',
  StoreVersion: 'the store was written by a newer version of Keyspan',
  // the installation
  KeyspanAccountBypassed:
    "a test used an ended test's account, the shared one instead of its own, or yours on AWS",
  KeyspanBackupRefused: 'the backup is truncated, altered, or encrypted with another key',
  KeyspanConfig: 'the configuration or the home cannot be used',
  KeyspanConnection: 'the connection failed or was lost',
  KeyspanDeadlineExceeded: 'the deadline passed',
  KeyspanFaultNotFired: 'a test has ended, but a fault that it injected never fired',
  KeyspanNotRunning: 'no daemon is running for this home',
  KeyspanOutcomeUnknown: 'the answer to a change was lost, so it may or may not have been made',
  KeyspanRefused: "the daemon's current state does not allow the request",
  KeyspanUnavailable: 'a machine of the installation cannot be reached; the request had no effect',
  KeyspanUsage: 'the command was called incorrectly',
  KeyspanFileFormat: 'the file was not written by `keyspan encrypt`, or it was changed',
} as const;

/** One of the codes in docs/reference/errors.md. */
export type ErrorCode = keyof typeof ERRORS;

interface KeyspanErrorOptions {
  readonly cause?: unknown;
  /** @internal */
  readonly detail?: ErrorDetail | undefined;
  /** @internal */
  readonly awsMessage?: string | undefined;
}

/**
 * An expected error, with a stable `code` and a `message` for the caller. Its `cause` is only for
 * logs.
 */
export class KeyspanError extends Error {
  override readonly name = 'KeyspanError';
  readonly code: ErrorCode;
  /** @internal */
  declare readonly detail?: ErrorDetail;
  /**
   * What AWS says in place of `message`, if it says less. It may be empty. AWS's APIs send this,
   * and Keyspan's own interfaces send `message`.
   * @internal
   */
  declare readonly awsMessage?: string;

  constructor(code: ErrorCode, message: string = ERRORS[code], options?: KeyspanErrorOptions) {
    super(message, options);
    this.code = code;
    attachDetail(this, options?.detail);
    attachAwsMessage(this, options?.awsMessage);
  }
}

/** Whether `value` is a KeyspanError, and has `code` if one is given. */
export function isKeyspanError(value: unknown, code?: ErrorCode): value is KeyspanError {
  return value instanceof KeyspanError && (code === undefined || value.code === code);
}

/**
 * Changes the message of an error in place, so that it keeps its class, code and detail. A value
 * that is not an Error stays as it is.
 * @returns `error`
 * @internal
 */
export function rewordError<T>(error: T, reword: (message: string) => string): T {
  if (error instanceof Error) error.message = reword(error.message);
  return error;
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
