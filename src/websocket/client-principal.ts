import type { TLSSocket } from 'node:tls';
import { KMS_ONLY_URI } from '../core/client-certificate-format.js';
import { KeyspanError } from '../core/errors.js';
import { hasLostOwner, type CertificateOwners } from '../auth/callers/certificate-owners.js';
import { INVALID_TOKEN, type AccessKeys } from '../auth/callers/credentials.js';
import { readPrincipal, type Principal } from '../auth/principal.js';
import type { AuthenticatedCaller } from './signed-upgrade.js';
import { uriNames, isKmsOnly } from '../auth/callers/client-certificates.js';
import type { Revocations } from '../auth/callers/revocations.js';
import { describeExpiry } from './client-certificate.js';

/**
 * Returns the principal of a connection. The client certificate must be signed by the client CA and
 * have exactly one URI besides its limit, the principal's ARN.
 */
export function readClientPrincipal(socket: TLSSocket): Principal | undefined {
  const certificate = socket.authorized ? socket.getPeerCertificate() : undefined;
  const names = uriNames(certificate?.subjectaltname ?? '').filter((name) => name !== KMS_ONLY_URI);
  return names.length === 1 ? readPrincipal(names[0] ?? '') : undefined;
}

interface CertificateChecks {
  readonly revocations: Revocations;
  readonly owners: CertificateOwners;
  readonly keys: AccessKeys | undefined;
}

/**
 * Identifies a caller by its client certificate.
 * @returns undefined unless the certificate is from the client CA and names a principal
 * @throws KeyspanError UnrecognizedClientException, as does `check`
 */
export function readCertifiedCaller(
  socket: TLSSocket,
  { revocations, owners, keys }: CertificateChecks,
): AuthenticatedCaller | undefined {
  const principal = readClientPrincipal(socket);
  if (!principal) return undefined;
  const bound = readBoundCaller(socket, keys);
  const certificate = socket.getPeerCertificate();
  const { serialNumber } = certificate;
  const notAfterMs = Date.parse(certificate.valid_to);
  const { UID: ownerMark } = certificate.subject as { UID?: string };
  const isRevoked = revocations.watch({
    serial: serialNumber,
    principal,
    notBeforeMs: Date.parse(certificate.valid_from),
    notAfterMs,
    isBound: bound !== undefined,
  });
  const check = (): void => {
    if (isRevoked()) {
      const message = `The client certificate ${serialNumber} has been revoked.`;
      throw new KeyspanError('UnrecognizedClientException', message);
    }
    if (Date.now() > notAfterMs) {
      throw new KeyspanError('UnrecognizedClientException', describeExpiry(notAfterMs));
    }
    if (bound) return bound.check();
    if (hasLostOwner(owners, principal, ownerMark)) {
      const message =
        `The client certificate ${serialNumber} has lost its owner: ` +
        `${principal.arn} was deleted or renamed.`;
      throw new KeyspanError('UnrecognizedClientException', message);
    }
  };
  check();
  if (bound) return { principal: bound.principal, check };
  return { principal, check, isIssued: true, isKmsOnly: isKmsOnly(certificate.subjectaltname) };
}

/**
 * A certificate of `--as` has an access key's id as its OU, and stands for that key. Its ARN alone
 * would also match a later role or user of the same name.
 * @param socket one for which `readClientPrincipal` has found a principal
 * @returns undefined for any other certificate
 * @throws KeyspanError UnrecognizedClientException once its role or user has been deleted
 */
function readBoundCaller(socket: TLSSocket, keys?: AccessKeys): AuthenticatedCaller | undefined {
  const id: unknown = socket.getPeerCertificate().subject.OU;
  if (typeof id !== 'string') return undefined;
  const findPrincipal = (): Principal => {
    const key = keys?.find(id);
    if (key) return key.principal;
    throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
  };
  return { principal: findPrincipal(), check: findPrincipal };
}
