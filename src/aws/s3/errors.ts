import type { ErrorDetail } from '../../core/errors/detail.js';
import { InjectedError } from '../../core/faults/application-faults.js';
import { isKeyspanError } from '../../core/errors.js';
import { unwrapError } from '../../core/errors/suppressed.js';
import { readUnavailableCause } from '../../core/errors/unavailable.js';
import type { DenialExplanation } from '../../protocol/aws/policy-explanation.js';

/** S3's error codes, with their status and usual message (API reference, "Error responses"). */
const ERRORS = {
  AccessControlListNotSupported: [400, 'The bucket does not allow ACLs'],
  AccessDenied: [403, 'Access Denied'],
  AuthorizationHeaderMalformed: [400, 'The authorization header is malformed.'],
  AuthorizationQueryParametersError: [400, 'The parameters of the signature are malformed.'],
  BadDigest: [400, 'The Content-MD5 you specified did not match what we received.'],
  BadRequest: [400, 'Bad Request'],
  BucketAlreadyExists: [
    409,
    'The requested bucket name is not available. The bucket namespace is shared by all users of ' +
      'the system. Please select a different name and try again.',
  ],
  BucketAlreadyOwnedByYou: [
    409,
    'Your previous request to create the named bucket succeeded and you already own it.',
  ],
  BucketNotEmpty: [409, 'The bucket you tried to delete is not empty'],
  ConditionalRequestConflict: [
    409,
    'The conditional request cannot succeed due to a conflicting operation against this resource.',
  ],
  // AWS's spelling
  CrossLocationLoggingProhibitted: [403, 'Cross S3 location logging not allowed.'],
  EntityTooLarge: [400, 'Your proposed upload exceeds the maximum allowed size'],
  EntityTooSmall: [400, 'Your proposed upload is smaller than the minimum allowed size'],
  ExpiredToken: [400, 'The provided token has expired.'],
  IllegalLocationConstraintException: [400, 'The location constraint is incompatible.'],
  IncompleteBody: [
    400,
    'You did not provide the number of bytes specified by the Content-Length HTTP header',
  ],
  InternalError: [500, 'We encountered an internal error. Please try again.'],
  InvalidAccessKeyId: [403, 'The AWS Access Key Id you provided does not exist in our records.'],
  InvalidArgument: [400, 'Invalid Argument'],
  InvalidBucketName: [400, 'The specified bucket is not valid.'],
  InvalidChunkSizeError: [
    403,
    'Only the last chunk is allowed to have a size less than 8192 bytes',
  ],
  InvalidDigest: [400, 'The Content-MD5 you specified was invalid.'],
  InvalidEncryptionAlgorithmError: [
    400,
    'The Encryption request you specified is not valid. Supported value: AES256.',
  ],
  InvalidLocationConstraint: [400, 'The specified location-constraint is not valid'],
  InvalidPart: [
    400,
    'One or more of the specified parts could not be found.  The part may not have been ' +
      "uploaded, or the specified entity tag may not match the part's entity tag.",
  ],
  InvalidPartNumber: [416, 'The requested partnumber is not satisfiable'],
  InvalidPartOrder: [
    400,
    'The list of parts was not in ascending order. Parts must be ordered by part number.',
  ],
  InvalidRange: [416, 'The requested range is not satisfiable'],
  InvalidRequest: [400, 'Invalid Request'],
  InvalidStorageClass: [400, 'The storage class you specified is not valid'],
  InvalidTag: [400, 'The tag provided was not a valid tag.'],
  InvalidTargetBucketForLogging: [400, 'The target bucket for logging does not exist'],
  InvalidToken: [400, 'The provided token is malformed or otherwise invalid.'],
  InvalidURI: [400, "Couldn't parse the specified URI."],
  KeyTooLongError: [400, 'Your key is too long'],
  MalformedPolicy: [400, 'The policy is malformed.'],
  MalformedTrailerError: [
    400,
    'The request contained trailing data that was not well-formed or did not conform to our ' +
      'published schema.',
  ],
  MalformedXML: [
    400,
    'The XML you provided was not well-formed or did not validate against our published schema',
  ],
  MaxMessageLengthExceeded: [400, 'Your request was too big.'],
  MetadataTooLarge: [400, 'Your metadata headers exceed the maximum allowed metadata size'],
  MethodNotAllowed: [405, 'The specified method is not allowed against this resource.'],
  MissingContentLength: [411, 'You must provide the Content-Length HTTP header.'],
  NoSuchBucket: [404, 'The specified bucket does not exist'],
  NoSuchBucketPolicy: [404, 'The bucket policy does not exist'],
  NoSuchCORSConfiguration: [404, 'The CORS configuration does not exist'],
  NoSuchKey: [404, 'The specified key does not exist.'],
  NoSuchLifecycleConfiguration: [404, 'The lifecycle configuration does not exist'],
  NoSuchPublicAccessBlockConfiguration: [
    404,
    'The public access block configuration was not found',
  ],
  NoSuchTagSet: [404, 'The TagSet does not exist'],
  NoSuchUpload: [
    404,
    'The specified upload does not exist. The upload ID may be invalid, or the upload may have ' +
      'been aborted or completed.',
  ],
  NoSuchVersion: [404, 'The specified version does not exist.'],
  NotImplemented: [501, 'Keyspan does not support this.'],
  OperationAborted: [
    409,
    'A conflicting conditional operation is currently in progress against this resource. Please ' +
      'try again.',
  ],
  OwnershipControlsNotFoundError: [404, 'The bucket ownership controls were not found'],
  PermanentRedirect: [
    301,
    'The bucket you are attempting to access must be addressed using the specified endpoint.',
  ],
  PreconditionFailed: [412, 'At least one of the pre-conditions you specified did not hold'],
  RequestTimeTooSkewed: [
    403,
    'The difference between the request time and the current time is too large.',
  ],
  RequestTimeout: [
    400,
    'Your socket connection to the server was not read from or written to within the timeout ' +
      'period. Idle connections will be closed.',
  ],
  SignatureDoesNotMatch: [
    403,
    'The request signature we calculated does not match the signature you provided. Check your ' +
      'key and signing method.',
  ],
  SlowDown: [503, 'Please reduce your request rate.'],
  TooManyBuckets: [400, 'You have attempted to create more buckets than allowed'],
  UnexpectedContent: [400, 'This request does not support content'],
  XAmzContentSHA256Mismatch: [
    400,
    "The provided 'x-amz-content-sha256' header does not match what was computed.",
  ],
} as const;

export type S3ErrorCode = keyof typeof ERRORS;
export const S3_ERROR_CODES = Object.keys(ERRORS);

interface S3ErrorOptions {
  /** further elements of the error document, such as `Key` */
  readonly details?: Readonly<Record<string, string | number | undefined>>;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  /** for the audit log: why access was denied */
  readonly denial?: DenialExplanation | undefined;
  /** for the audit log: what S3's message does not say */
  readonly reason?: string | undefined;
  readonly cause?: unknown;
  readonly detail?: ErrorDetail | undefined;
}

/** An error as S3 returns it. The errors of KMS have the prefix `KMS.`. */
export class S3Error extends Error {
  override readonly name = 'S3Error';
  readonly code: S3ErrorCode | `KMS.${string}`;
  readonly status: number;
  readonly options: S3ErrorOptions;

  constructor(code: S3Error['code'], message?: string, options: S3ErrorOptions = {}) {
    const [status, usual] = code in ERRORS ? ERRORS[code as S3ErrorCode] : describeKmsError(code);
    super(message ?? usual, { cause: options.cause });
    this.code = code;
    this.status = status;
    this.options = options;
  }

  get detail(): ErrorDetail | undefined {
    return this.options.detail;
  }
}

/** Errors of KMS that a later attempt may not meet. */
const TRANSIENT = /^KMS\.(?:DependencyTimeout|KeyUnavailable|KMSInternal|Throttling)Exception$/;
const describeKmsError = (code: string) => [TRANSIENT.test(code) ? 503 : 400, ''] as const;

/** An error with its usual message. */
export const s3Error = (code: S3ErrorCode, details: S3ErrorOptions['details'] = {}): S3Error =>
  new S3Error(code, undefined, { details });

export const invalidArgument = (ArgumentName: string, message: string): S3Error =>
  new S3Error('InvalidArgument', message, { details: { ArgumentName } });

export const invalidRequest = (message: string): S3Error => new S3Error('InvalidRequest', message);

/** @param what names the operation, header, parameter or value */
export const unsupported = (what: string): S3Error =>
  new S3Error('NotImplemented', `Keyspan's S3 does not support ${what}.`, {
    detail: { kind: 'not-emulated' },
  });

const DISK_FULL: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** Returns the error that the caller sees. An internal error becomes its cause. */
export function toS3Error(thrown: unknown): S3Error {
  const cause = unwrapError(thrown);
  if (cause instanceof S3Error) return cause;
  if (cause instanceof InjectedError) {
    return new S3Error(cause.code as S3ErrorCode, cause.message, { detail: cause.detail });
  }
  if (isKeyspanError(cause, 'StoreConflict')) return s3Error('OperationAborted');
  if (isKeyspanError(cause, 'ThrottlingException')) return s3Error('SlowDown');
  if (isKeyspanError(cause, 'KeyspanFileFormat')) {
    const message = 'The object cannot be decrypted: its data was changed or removed on disk.';
    return new S3Error('InternalError', message, { cause });
  }
  if (isKeyspanError(cause) && readUnavailableCause(cause.detail) === 'home-changed') {
    return new S3Error('InternalError', cause.message, { cause });
  }
  const isFull = DISK_FULL.has((cause as NodeJS.ErrnoException | undefined)?.code);
  const message = isFull ? "The disk that holds Keyspan's objects is full." : undefined;
  return new S3Error('InternalError', message, { cause });
}
