import type { ConnectionProblem } from './connection-errors.js';
import type { XksErrorName } from './errors.js';

/** A proxy failure for which the proxy returned no error of its API. */
export type ConnectionFault =
  /** the configuration does not allow its address */
  | 'AddressRefused'
  /** no TCP connection */
  | 'Unreachable'
  /** no TLS connection, because the proxy's certificate or ours was rejected */
  | 'TlsRefused'
  /** no complete response in time */
  | 'TimedOut'
  /** a response that does not conform to the API */
  | 'Malformed'
  /** Decrypt returned something other than what was encrypted */
  | 'WrongPlaintext';

export type XksFault = XksErrorName | ConnectionFault;

/** What exactly went wrong, to choose the advice by. */
export type FailureDetail =
  | { readonly kind: 'connection'; readonly problem: ConnectionProblem }
  /** the proxy reports that all of its key managers are unavailable */
  | { readonly kind: 'no-key-manager' }
  /** the response is longer than KMS reads */
  | { readonly kind: 'too-long' }
  /** a binary field of the answer is not in standard Base64 */
  | { readonly kind: 'not-base64' }
  /** a top-level field of the answer is missing, or is invalid in another way */
  | { readonly kind: 'invalid-field'; readonly field: string }
  /** the ciphertext is longer than the plaintext by the length of a tag */
  | { readonly kind: 'appended-tag' }
  /** the two lengths differ by any other amount */
  | { readonly kind: 'wrong-length' };

type FailureOptions = ErrorOptions &
  Partial<Pick<XksFailure, 'detail' | 'isLate' | 'status' | 'awsMessage'>>;

/** A request to a proxy that failed. The message is for the operator, not for KMS's callers. */
export class XksFailure extends Error {
  override readonly name = 'XksFailure';
  readonly fault: XksFault;
  readonly detail: FailureDetail | undefined;
  /** whether the time ran out, while connecting or afterwards */
  readonly isLate: boolean;
  /** the HTTP status, if the proxy answered with an error */
  readonly status: number | undefined;
  /** what AWS tells its caller, if that is more precise than its usual message for the fault */
  readonly awsMessage: string | undefined;
  /** whether KMS's caller should retry; set by `ProxyClient`, which knows the previous request */
  isTransient = false;

  constructor(fault: XksFault, message: string, options?: FailureOptions) {
    super(message, options);
    this.fault = fault;
    this.detail = options?.detail;
    this.isLate = options?.isLate ?? false;
    this.status = options?.status;
    this.awsMessage = options?.awsMessage;
  }
}
