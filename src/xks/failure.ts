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
  | 'Malformed';

export type XksFault = XksErrorName | ConnectionFault;

/** A request to a proxy that failed. The message is for the log, not for KMS's callers. */
export class XksFailure extends Error {
  override readonly name = 'XksFailure';
  readonly fault: XksFault;

  constructor(fault: XksFault, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.fault = fault;
  }
}
