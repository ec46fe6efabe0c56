// The operator's actions that show or issue credentials and certificates.
import { action, returns } from '../action.js';
import { int, object, optional, orElse, text, flag, list } from '../schema.js';

export interface CredentialsDocument {
  /** the users whose passwords Keyspan generated: both on the default cluster */
  readonly admin?: { readonly username: string; readonly password: string };
  readonly cryptoUser?: { readonly username: string; readonly password: string };
  /** the access key of the account's root, for the AWS endpoint */
  readonly rootAccessKey: { readonly accessKeyId: string; readonly secretAccessKey: string };
}

/** Temporary credentials, with the field names of AWS's SDKs. */
export interface IssuedCredentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
}

export interface CertificateDocument {
  readonly certificate: string;
  readonly privateKey: string;
  readonly serverCa: string;
  /** in upper-case hex */
  readonly serial: string;
  /** ISO 8601, UTC */
  readonly notAfter: string;
  readonly kmsOnly?: boolean;
}

/** A certificate of `cert issue`. */
export interface ClientCertificateStatus {
  /** in upper-case hex */
  readonly serial: string;
  readonly principal: string;
  /** false if IAM has no such user or role, because it was deleted or never created */
  readonly principalExists: boolean;
  /** by the machine's clock, which TLS uses. `orphaned` if its user or role is gone */
  readonly state: 'valid' | 'expired' | 'revoked' | 'orphaned';
  /** ISO 8601, UTC */
  readonly notBefore: string;
  readonly notAfter: string;
  readonly revokedAt?: string;
  /** present if the certificate reaches nothing but KMS */
  readonly kmsOnly?: boolean;
}

/** A principal whose certificates were all revoked, including those that are not listed. */
export interface RevokedPrincipal {
  readonly principal: string;
  /** ISO 8601, UTC. Certificates that were issued later are valid */
  readonly revokedAt: string;
}

export interface CertificateStatus {
  /** the cluster's own certificate, a CA of its trust anchor, or a CA for mutual TLS */
  readonly role: 'cluster' | 'ca' | 'mtls-ca';
  readonly subject: string;
  readonly issuer: string;
  /** ISO 8601, UTC */
  readonly notBefore: string;
  readonly notAfter: string;
  /** by the machine's clock, which TLS uses */
  readonly validity: 'valid' | 'expiring' | 'expired' | 'not-yet-valid';
  /** why clients that verify strictly refuse it, such as "it has no Key Usage" */
  readonly strictProblems: readonly string[];
  readonly pem: string;
}

/** The arguments of InitializeCluster, in PEM. */
export interface SignedCsr {
  readonly signedCert: string;
  readonly trustAnchor: string;
}

/** a cluster's id; if absent, the default cluster */
const cluster = optional(text({ max: 64 }));

export const CREDENTIAL_ACTIONS = {
  Credentials: action(object({ cluster }), returns<CredentialsDocument>()),
  /** generates and keeps the password with which `ClusterActivate` is to be called */
  AdminPasswordCreate: action(
    object({ cluster: text({ max: 64 }) }),
    returns<{ readonly password: string }>(),
  ),
  /** signs the CSR of an uninitialized cluster with the installation's CA */
  SignClusterCsr: action(object({ cluster: text({ max: 64 }) }), returns<SignedCsr>(), {
    console: 'button',
  }),
  ClusterCertificates: action(
    object({ cluster }),
    // none until the cluster is initialized
    returns<{ readonly certificates: readonly CertificateStatus[] }>(),
  ),
  IssueCertificate: action(
    object({
      principal: text({ max: 2_048 }),
      /** validity in days */
      days: orElse(int({ min: 1, max: 3_650 }), 365),
      kmsOnly: optional(flag),
    }),
    returns<CertificateDocument>(),
  ),
  CertificateList: action(
    object({}),
    returns<{
      readonly certificates: readonly ClientCertificateStatus[];
      readonly revokedPrincipals: readonly RevokedPrincipal[];
    }>(),
  ),
  /** lists a certificate of this installation, so that its serial number is enough to revoke it */
  CertificateAdd: action(
    object({ certificate: text({ max: 65_536 }) }),
    returns<ClientCertificateStatus>(),
  ),
  /** revokes every certificate that has been issued for a principal */
  PrincipalRevoke: action(
    object({
      principal: text({ max: 2_048 }),
      /** the serial number of the home's own certificate */
      spared: optional(list(text({ max: 64 }), { max: 1 })),
    }),
    returns<
      RevokedPrincipal & {
        readonly principalExists: boolean;
        /** the listed ones that were still valid */
        readonly certificates: readonly ClientCertificateStatus[];
      }
    >(),
  ),
  CertificateRevoke: action(
    object({
      /** a serial number in upper-case hex, or a certificate in PEM */
      certificate: text({ max: 65_536 }),
    }),
    returns<ClientCertificateStatus>(),
  ),
  /** replaces a home's own certificate, which is for an account's root user */
  IssueHomeCertificate: action(
    object({ principal: text({ max: 2_048 }) }),
    returns<CertificateDocument>(),
  ),
  /** for the result of `RoleKey`: a certificate that is valid only as long as that access key is */
  IssueRoleCertificate: action(
    object({ principal: text({ max: 2_048 }), accessKeyId: text({ max: 64 }) }),
    returns<CertificateDocument>(),
  ),
  IssueCredentials: action(
    object({
      /** an ARN, or a user name, `user/NAME` or `role/NAME` in the installation's account */
      principal: text({ max: 2_048 }),
      /** validity in seconds */
      seconds: orElse(int({ min: 1, max: 43_200 }), 3_600),
    }),
    returns<IssuedCredentials>(),
  ),
};
