import { X509Certificate } from 'node:crypto';
import type { Events } from '../audit/events.js';
import { hasLostOwner } from '../auth/callers/certificate-owners.js';
import {
  toCertificateRecord,
  type CertificateRecord,
  CertificateRecords,
} from '../auth/callers/client-certificates.js';
import {
  isOfPrincipal,
  isSpared,
  PrincipalRevocations,
  type PrincipalRevocation,
} from '../auth/callers/revocations.js';
import type { Directory } from '../auth/directory/directory.js';
import { readPrincipal, parsePrincipal, type Principal } from '../auth/principal.js';
import type { Secrets } from '../cluster/records/secrets.js';
import { isIssuedBy } from '../cluster/trust/client-chain.js';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import type {
  ClientCertificateStatus,
  RevokedPrincipal,
} from '../protocol/keyspan/credential-actions.js';
import type { Store } from '../store/store.js';
import type { OperatorHandlers } from './server.js';

interface RevocationParts {
  readonly store: Store;
  readonly directory: Directory;
  readonly secrets: Secrets;
  readonly events: Events;
}

/** The actions of `keyspan cert list` and `keyspan cert revoke`. */
export function revocationHandlers({ store, directory, secrets, events }: RevocationParts) {
  const records = new CertificateRecords(store);
  const principals = new PrincipalRevocations(store);
  return {
    CertificateList: async () => ({
      certificates: (await records.list()).map((record) => describeCertificate(record, directory)),
      revokedPrincipals: (await principals.list()).map(describeRevocation),
    }),
    CertificateAdd: async ({ certificate }) => {
      const record = await readOwnCertificate(certificate, secrets);
      const listed = await records.find(record.serial);
      if (listed) return describeCertificate(listed, directory);
      await records.add(record);
      // its principal may have been revoked while the certificate was not listed
      const isRevoked = await principals.covers(record);
      return describeCertificate(isRevoked ? await records.revoke(record) : record, directory);
    },
    PrincipalRevoke: async ({ principal: arn, spared = [] }) => {
      const principal = parsePrincipal(arn);
      const revocation = await principals.revoke(principal, spared);
      const certificates = [];
      for (const record of await records.list()) {
        if (record.revokedMs !== null || !isCovered(record, principal, revocation)) continue;
        certificates.push(describeCertificate(await records.revoke(record), directory));
      }
      events.operatorEvent({ action: 'cert revoke', target: principal.arn });
      const principalExists = directory.findId(principal) !== undefined;
      return { ...describeRevocation(revocation), principalExists, certificates };
    },
    CertificateRevoke: async ({ certificate }) => {
      const record = /^[\dA-F]{1,64}$/.test(certificate)
        ? await findBySerial(certificate, records)
        : await readOwnCertificate(certificate, secrets);
      const revoked = await records.revoke(record);
      events.operatorEvent({ action: 'cert revoke', target: record.serial });
      return describeCertificate(revoked, directory);
    },
  } satisfies Partial<OperatorHandlers>;
}

/** A listed certificate goes by its serial number, because its date may be from another clock. */
function isCovered(
  record: CertificateRecord,
  revoked: Principal,
  { spared }: PrincipalRevocation,
): boolean {
  const principal = readPrincipal(record.principal);
  if (!principal || !isOfPrincipal(principal, revoked)) return false;
  return !isSpared({ ...record, principal }, spared);
}

const describeRevocation = ({ principal, untilMs }: PrincipalRevocation): RevokedPrincipal => ({
  principal,
  revokedAt: new Date(untilMs).toISOString(),
});

/** An unknown number is refused, because a typing error must not pass for a revocation. */
async function findBySerial(
  serial: string,
  records: CertificateRecords,
): Promise<CertificateRecord> {
  const record = await records.find(serial);
  if (record) return record;
  const message =
    `No listed certificate has the serial number ${serial}. ` +
    'To revoke one that `keyspan cert list` does not show, give its file.';
  throw new KeyspanError('KeyspanUsage', message);
}

async function readOwnCertificate(pem: string, secrets: Secrets): Promise<CertificateRecord> {
  const ca = new X509Certificate((await secrets.authority('clients')).certificate);
  const certificate = tryOr(() => new X509Certificate(pem), undefined);
  if (certificate && isIssuedBy(certificate, ca)) return toCertificateRecord(certificate);
  const message =
    'This is not a client certificate of this installation. ' +
    "To shut out the clients of a cluster's trust anchor, deregister that anchor.";
  throw new KeyspanError('KeyspanUsage', message);
}

function describeCertificate(
  record: CertificateRecord,
  directory: Directory,
): ClientCertificateStatus {
  const principal = readPrincipal(record.principal);
  const isOrphaned = principal && hasLostOwner(directory, principal, record.ownerMark);
  const unexpiredState = isOrphaned ? 'orphaned' : 'valid';
  const status: ClientCertificateStatus = {
    serial: record.serial,
    principal: record.principal,
    principalExists: principal !== undefined && directory.findId(principal) !== undefined,
    state: record.notAfterMs < Date.now() ? 'expired' : unexpiredState,
    notBefore: new Date(record.notBeforeMs).toISOString(),
    notAfter: new Date(record.notAfterMs).toISOString(),
    ...(record.kmsOnly && { kmsOnly: true }),
  };
  if (record.revokedMs === null) return status;
  return { ...status, state: 'revoked', revokedAt: new Date(record.revokedMs).toISOString() };
}
