import { REGION } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { keyReference } from '../hsm/key-schemas.js';
import {
  anything,
  flag,
  int,
  object,
  optional,
  orElse,
  text,
  type Json,
  type JsonRequest,
} from '../schema.js';
import { APPLICATION_VIEWS, type ApplicationViewResults } from './application-views.js';
import type { OPERATOR_ACTIONS, OperatorAction, OperatorResults } from './operator.js';
import type { KeyStoreSummary } from './key-stores.js';
import { OBJECT_VIEWS, type ObjectViewResults } from './object-views.js';
import { USER_VIEWS, type UserViewResults } from './user-views.js';

/**
 * The API of the console's pages: `POST /api/<Action>`, in the same format as on the operator's
 * socket. It consists of the operator's actions that are listed here, and the views below.
 * @see src/console/DESIGN.md
 */
export const READING_ACTIONS = [
  'BackupList',
  'FaultList',
  'KeyFind',
  'KeyList',
  'KeyShow',
  'KeyStoreCheck',
  'OwnRecordSummary',
  'PolicyExplain',
  'TokenList',
  'TokenShow',
  'UserList',
] as const satisfies readonly OperatorAction[];

/** The actions behind buttons, which the audit log records with the page's address. */
export const BUTTON_ACTIONS = [
  'BackupCreate',
  'ClockAdvance',
  'ClockReset',
  'ClusterActivate',
  'FaultAdd',
  'FaultClear',
  'HsmAdd',
  'HsmKill',
  'HsmPause',
  'HsmRemove',
  'HsmResume',
  'HsmStart',
  'HsmWipe',
  'KeySign',
  'KeyVerify',
  'KmsCall',
  'LoadStart',
  'LoadStop',
  'OwnRecordReset',
  'SignClusterCsr',
  'TokenDelete',
  'TokenSeed',
  'UserChangePassword',
  'UserCreate',
  'UserDelete',
  'UserLogin',
  'UserLogout',
] as const satisfies readonly OperatorAction[];

const cluster = text({ max: 64 });
const pem = text({ max: LIMITS.trust_anchor_max_bytes });

/** The actions that only the console has, with the schemas of their requests. */
export const CONSOLE_VIEWS = {
  ...APPLICATION_VIEWS,
  ...OBJECT_VIEWS,
  ...USER_VIEWS,
  /** the newest matching records of the audit log */
  AuditSearch: object({
    text: orElse(text({ min: 0, max: 256 }), ''),
    errorsOnly: orElse(flag, false),
    withoutLoad: orElse(flag, false),
    /** only records with a higher sequence number */
    after: optional(int({ min: 0, max: Number.MAX_SAFE_INTEGER })),
  }),
  /** what `keyspan aws cloudhsmv2` does, as the root of the given account */
  CloudHsmCall: object({
    action: text({ max: 64 }),
    params: anything,
    account: optional(text({ pattern: /^\d{12}$/, max: 12 })),
    region: optional(text({ max: 32, pattern: REGION })),
  }),
  DueList: object({}),
  /** without `claim`, the certificates that the cluster was initialized with */
  InspectClaim: object({ cluster, claim: optional(object({ signedCert: pem, trustAnchor: pem })) }),
  KeyStoreList: object({}),
  PrincipalList: object({ account: text({ pattern: /^\d{12}$/, max: 12 }) }),
  /** asks each HSM for a key of the user who is logged in */
  UserKeyCopies: object({ session: text({ max: 64 }), key: keyReference }),
  VerifyHsmIdentity: object({ cluster }),
} as const;
export type ConsoleView = keyof typeof CONSOLE_VIEWS;

/** The views that are behind buttons. */
export const BUTTON_VIEWS = ['CloudHsmCall', 'ConnectionSecrets', 'VerifyHsmIdentity'] as const;

export interface AuditPage {
  /** newest first */
  readonly records: readonly Readonly<Record<string, unknown>>[];
  /** the present aliases of the keys that the records name, by ARN */
  readonly aliases: Readonly<Record<string, readonly string[]>>;
  /** the sequence number of the newest record of the log, whether or not it matches */
  readonly newest: number;
  /** the number of older records that were asked for but not searched */
  readonly unsearched: number;
}

/** Something that will happen when the simulated clock reaches a certain time. */
export interface DueItem {
  readonly atMs: number;
  readonly kind: 'rotation' | 'deletion' | 'expiry' | 'backup' | 'cluster-step' | 'hsm-step';
  /** the ARN of a key, or the id of a cluster or HSM */
  readonly resource: string;
  /** an alias of the key */
  readonly name?: string | undefined;
}

export interface DecodedCertificate {
  readonly title: string;
  readonly subject: string;
  readonly publicKey: string;
  /** SHA-256 of the SubjectPublicKeyInfo, in hex */
  readonly keyDigest: string;
  /** absent for a certificate request */
  readonly issued?: {
    readonly issuer: string;
    readonly serial: string;
    readonly notBeforeMs: number;
    readonly notAfterMs: number;
  };
  readonly pem: string;
}

export interface CertificateReport {
  readonly certificates: readonly DecodedCertificate[];
  readonly checks: readonly { readonly text: string; readonly passed: boolean }[];
}

export interface ViewResults extends ApplicationViewResults, ObjectViewResults, UserViewResults {
  AuditSearch: AuditPage;
  CloudHsmCall: object;
  DueList: { readonly items: readonly DueItem[] };
  InspectClaim: CertificateReport;
  KeyStoreList: { readonly stores: readonly KeyStoreSummary[] };
  /** ARNs */
  PrincipalList: { readonly principals: readonly string[] };
  /** HSMs that did not answer are in neither list */
  UserKeyCopies: { readonly holding: readonly string[]; readonly lacking: readonly string[] };
  VerifyHsmIdentity: CertificateReport;
}

type SharedAction = (typeof READING_ACTIONS | typeof BUTTON_ACTIONS)[number];
export type ConsoleResults = Json<ViewResults & Pick<OperatorResults, SharedAction>>;
export type ConsoleAction = keyof ConsoleResults;
export type ConsoleRequest<A extends ConsoleAction> = JsonRequest<
  (typeof CONSOLE_VIEWS & typeof OPERATOR_ACTIONS)[A]
>;
