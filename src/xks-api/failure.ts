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

type FailureOptions = ErrorOptions & Partial<Pick<XksFailure, 'isLate' | 'status' | 'awsMessage'>>;

/** A request to a proxy that failed. The message is for the operator, not for KMS's callers. */
export class XksFailure extends Error {
  override readonly name = 'XksFailure';
  readonly fault: XksFault;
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
    this.isLate = options?.isLate ?? false;
    this.status = options?.status;
    this.awsMessage = options?.awsMessage;
  }
}
