import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Events } from '../audit/events.js';
import { markOwner, type CertificateOwners } from '../auth/callers/certificate-owners.js';
import { PrincipalRevocations } from '../auth/callers/revocations.js';
import { isActivated } from '../cluster/records/cluster-states.js';
import { USERS } from '../cluster/records/new-cluster.js';
import type { Secrets } from '../cluster/records/secrets.js';
import { generatePassword } from '../core/cryptography/generated-password.js';
import type { ControlPlane } from '../cluster/control-plane/control-plane.js';
import { signCsr } from '../cluster/trust/ceremony-certificates.js';
import { certifyClient, privateKeyPem } from '../cluster/trust/certificates.js';
import { OWN_BACKDATING_MS, OWN_CERTIFICATE_DAYS } from '../core/client-certificate-format.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import type { Home } from '../core/home-paths.js';
import { parsePrincipal } from '../auth/principal.js';
import type { Store } from '../store/store.js';
import type { OperatorHandlers } from './server.js';
import { toCertificateRecord, CertificateRecords } from '../auth/callers/client-certificates.js';

interface CertificateRequest {
  readonly principal: string;
  readonly days: number;
  readonly accessKeyId?: string;
  readonly kmsOnly?: boolean | undefined;
}

interface CertificateParts {
  readonly home: Home;
  readonly store: Store;
  readonly directory: CertificateOwners;
  readonly secrets: Secrets;
  readonly events: Events;
}

/** Issues client certificates, for any valid principal. */
export function certificateHandlers({ home, store, directory, secrets, events }: CertificateParts) {
  const records = new CertificateRecords(store);
  const revocations = new PrincipalRevocations(store);
  const certifyAt = async (params: CertificateRequest, issuedAtMs: number) => {
    const principal = parsePrincipal(params.principal);
    const { arn } = principal;
    const authority = await secrets.authority('clients');
    const ownerMark = markOwner(directory, principal);
    const issued = certifyClient({ ...params, authority, principal: arn, ownerMark, issuedAtMs });
    const record = toCertificateRecord(new X509Certificate(issued.certificate));
    // a certificate of `--as` ends with its access key, so the operator need not track it
    if (params.accessKeyId === undefined) await records.add(record);
    events.operatorEvent({ action: 'cert issue', target: arn });
    return {
      certificate: issued.certificate,
      privateKey: privateKeyPem(issued.privateKey),
      serverCa: readFileSync(home.customerCa, 'utf8'),
      serial: record.serial,
      notAfter: new Date(record.notAfterMs).toISOString(),
      ...(record.kmsOnly && { kmsOnly: true }),
    };
  };
  const certify = async (params: CertificateRequest, earliestMs: number) => {
    const principal = parsePrincipal(params.principal);
    return await certifyAt(params, await revocations.chooseIssueTime(principal, earliestMs));
  };
  return {
    IssueCertificate: (params) => certify(params, Date.now()),
    // revoking the root user spares this one, whatever its date
    IssueHomeCertificate: (params) =>
      certifyAt({ ...params, days: OWN_CERTIFICATE_DAYS }, Date.now() - OWN_BACKDATING_MS),
    // its access key never expires, so it lasts as long as the root's certificate
    IssueRoleCertificate: (params) =>
      certify({ ...params, days: OWN_CERTIFICATE_DAYS }, Date.now() - OWN_BACKDATING_MS),
  } satisfies Partial<OperatorHandlers>;
}

/**
 * Supplies what an operator brings to a new cluster: its certificate, signed by the installation's
 * CA as `openssl x509 -req` would sign it, and a password for its admin.
 */
export function csrHandlers(control: Pick<ControlPlane, 'find'>, secrets: Secrets, events: Events) {
  return {
    SignClusterCsr: async ({ cluster }) => {
      const { ceremony } = control.find(cluster).record;
      if (!ceremony) {
        const message = `${cluster} has no CSR, because it is initialized or has no active HSM.`;
        throw new KeyspanError('KeyspanRefused', message, withKind('cluster-state'));
      }
      const issuer = await secrets.authority('operator');
      const signedCert = await signCsr(ceremony, issuer);
      events.operatorEvent({ action: 'cert sign', target: cluster });
      return { signedCert, trustAnchor: issuer.certificate };
    },
    AdminPasswordCreate: async ({ cluster }) => {
      const { id, record } = control.find(cluster);
      if (record.origin === 'installation' || isActivated(record)) {
        throw new KeyspanError('KeyspanRefused', `The admin of ${id} already has a password.`);
      }
      // an activation that reached only some HSMs must be repeated with the same password
      const password = (await secrets.findPassword(id, USERS.admin)) ?? generatePassword();
      await secrets.replacePassword(id, USERS.admin, password);
      return { password };
    },
  } satisfies Partial<OperatorHandlers>;
}
