import type { ErrorDetail } from '../../core/errors/detail.js';
import { isHandshakeTimeout } from './handshake.js';
import { UnexpectedResponse } from '../service-error.js';

/** OpenSSL's codes for a certificate whose CA is not trusted. */
const UNKNOWN_CA = /^(?:UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO|CERT_SIGNATURE)/;

export const isUnknownCa = (error: unknown): boolean =>
  UNKNOWN_CA.test(String((error as NodeJS.ErrnoException).code));

/** Gives the detail for a connection to an ENI that could not be opened. */
export function classifyFailure(
  cause: unknown,
  tunnel: string | undefined,
): ErrorDetail | undefined {
  if (isHandshakeTimeout(cause)) return { kind: 'timeout' };
  const isForeign = tunnel !== undefined && isOtherInstallation(cause);
  return isForeign ? { kind: 'foreign-installation' } : undefined;
}

/** The tunnel does not know the cluster, or the cluster has another CA. */
function isOtherInstallation(cause: unknown): boolean {
  if (!(cause instanceof UnexpectedResponse)) return isUnknownCa(cause);
  return cause.status === 403 && cause.reason?.code === 'KeyspanRefused';
}
