// The operator's actions that show or issue credentials.
import { int, object, optional, orElse, text } from '../schema.js';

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
}

/** a cluster's id; if absent, the default cluster */
const cluster = optional(text({ max: 64 }));

export const CREDENTIAL_ACTIONS = {
  Credentials: object({ cluster }),
  /** generates and keeps the password with which `ClusterActivate` is to be called */
  AdminPasswordCreate: object({ cluster: text({ max: 64 }) }),
  IssueCertificate: object({
    principal: text({ max: 2_048 }),
    /** validity in days */
    days: orElse(int({ min: 1, max: 3_650 }), 365),
  }),
  /** for the result of `RoleKey`: a certificate that is valid only as long as that access key is */
  IssueRoleCertificate: object({ principal: text({ max: 2_048 }), accessKeyId: text({ max: 64 }) }),
  IssueCredentials: object({
    /** an ARN, or a user name, `user/NAME` or `role/NAME` in the installation's account */
    principal: text({ max: 2_048 }),
    /** validity in seconds */
    seconds: orElse(int({ min: 1, max: 43_200 }), 3_600),
  }),
} as const;

export interface CredentialResults {
  Credentials: CredentialsDocument;
  AdminPasswordCreate: { readonly password: string };
  IssueCertificate: CertificateDocument;
  IssueRoleCertificate: CertificateDocument;
  IssueCredentials: IssuedCredentials;
}
