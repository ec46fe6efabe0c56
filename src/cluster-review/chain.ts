// Who has signed a certificate.
import type { X509Certificate } from 'node:crypto';
import { tryOr } from '../core/fallback.js';

export const isSignedBy = (certificate: X509Certificate, ca: X509Certificate): boolean =>
  tryOr(() => certificate.verify(ca.publicKey), false);
