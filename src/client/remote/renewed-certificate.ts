import { X509Certificate } from 'node:crypto';
import { tryOr } from '../../core/fallback.js';
import { readClientFolder } from './client-folder.js';
import type { TlsOptions } from '../connection/tls-options.js';

/** The first URI names the principal. Node.js quotes a name that has a comma, and escapes that. */
const readPrincipal = (certificate: string): string | undefined =>
  new X509Certificate(certificate).subjectAltName
    ?.split(', ')
    .find((name) => name.startsWith('URI:'));

/**
 * Reads a client folder again.
 * @returns undefined unless it now has another certificate for the same principal. A folder that
 * cannot be read may be in the middle of its renewal
 */
export function findRenewedCertificate(path: string, tls: TlsOptions): TlsOptions | undefined {
  const folder = tryOr(() => readClientFolder(path), undefined);
  if (!folder || tls.cert === undefined || folder.certificate === tls.cert) return undefined;
  if (readPrincipal(folder.certificate) !== readPrincipal(tls.cert)) return undefined;
  return { ...tls, cert: folder.certificate, key: folder.privateKey };
}
