// The API of the console's pages: `POST /api/<Action>`, in the same format as on the operator's
// socket. It consists of the operator's actions that are declared for the console, and the views
// below (src/console/DESIGN.md).
import { REGION } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { keyReference } from '../hsm/key-schemas.js';
import { action, returns, type JsonParams, type Results } from '../action.js';
import type { AuditRecord } from '../audit-record.js';
import { anything, flag, int, object, optional, orElse, text, type Json } from '../schema.js';
import { APPLICATION_VIEWS } from './application-views.js';
import type { ClockPreview } from '../clock-status.js';
import type { OPERATOR_ACTIONS, OperatorAction } from '../keyspan/operator.js';
import type { KeyStoreSummary } from '../keyspan/key-stores.js';
import { OBJECT_VIEWS } from './object-views.js';
import type { SEQUENCES } from './sequences.js';
import { USER_VIEWS } from './user-views.js';

const cluster = text({ max: 64 });
const pem = text({ max: LIMITS.trust_anchor_max_bytes });
/** empty to keep all records */
const auditFilter = orElse(text({ min: 0, max: 2_048 }), '');

/** The actions that only the console has. Its pages may call all of them. */
export const CONSOLE_VIEWS = {
  ...APPLICATION_VIEWS,
  ...OBJECT_VIEWS,
  ...USER_VIEWS,
  /** the newest records of the audit log that match an `AuditFilter` */
  AuditSearch: action(
    object({
      text: auditFilter,
      key: auditFilter,
      action: auditFilter,
      caller: auditFilter,
      deniedOnly: orElse(flag, false),
      errorsOnly: orElse(flag, false),
      withoutLoad: orElse(flag, false),
      /** only records with a higher sequence number */
      after: optional(int({ min: 0, max: Number.MAX_SAFE_INTEGER })),
    }),
    returns<AuditPage>(),
  ),
  /** what advancing the clock would destroy */
  ClockPreview: action(
    object({ byMs: int({ min: 0, max: LIMITS.simulated_offset_max_ms }) }),
    returns<ClockPreview>(),
  ),
  /** what `keyspan aws cloudhsmv2` does, as the root of the given account */
  CloudHsmCall: action(
    object({
      action: text({ max: 64 }),
      params: anything,
      account: optional(text({ pattern: /^\d{12}$/, max: 12 })),
      region: optional(text({ max: 32, pattern: REGION })),
    }),
    returns<object>(),
    { console: 'button' },
  ),
  DueList: action(object({}), returns<DueList>()),
  /** without `claim`, the certificates that the cluster was initialized with */
  InspectClaim: action(
    object({ cluster, claim: optional(object({ signedCert: pem, trustAnchor: pem })) }),
    returns<CertificateReport>(),
  ),
  KeyStoreList: action(object({}), returns<{ readonly stores: readonly KeyStoreSummary[] }>()),
  PrincipalList: action(
    object({ account: text({ pattern: /^\d{12}$/, max: 12 }) }),
    // ARNs
    returns<{ readonly principals: readonly string[] }>(),
  ),
  /** asks each HSM for a key of the user who is logged in */
  UserKeyCopies: action(
    object({ session: text({ max: 64 }), key: keyReference }),
    // HSMs that did not answer are in neither list
    returns<{ readonly holding: readonly string[]; readonly lacking: readonly string[] }>(),
  ),
  VerifyHsmIdentity: action(object({ cluster }), returns<CertificateReport>(), {
    console: 'button',
  }),
};
export type ConsoleView = keyof typeof CONSOLE_VIEWS;
export type ViewResults = Results<typeof CONSOLE_VIEWS>;

export interface AuditPage {
  /** newest first */
  readonly records: readonly AuditRecord[];
  /** the sequence number of the newest record of the log, whether or not it matches */
  readonly newest: number;
  /** the number of older records that were asked for but not searched */
  readonly unsearched: number;
  /** the ARNs of the keys that the filter's alias has stood for in this search */
  readonly aliasTargets?: readonly string[];
}

export interface DueList {
  /** the simulated time at which the list was made */
  readonly nowMs: number;
  readonly items: readonly DueItem[];
}

/** Something that will happen when the simulated clock reaches a certain time. */
export interface DueItem {
  readonly atMs: number;
  readonly kind:
    | 'rotation'
    | 'deletion'
    | 'expiry'
    | 'backup'
    | 'backup-expiry'
    | 'backup-purge'
    | 'cluster-step'
    | 'hsm-step';
  /** the ARN of a key, or the id of a cluster, HSM or backup */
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
  readonly checks: readonly {
    readonly text: string;
    readonly passed: boolean;
    /** CloudHSM accepts it, but the cluster's review would not */
    readonly isAdvice?: boolean;
  }[];
}

type OperatorActions = typeof OPERATOR_ACTIONS;
type ConsoleActions = typeof CONSOLE_VIEWS &
  typeof SEQUENCES & {
    [
      A in OperatorAction as OperatorActions[A] extends { console: string } ? A : never
    ]: OperatorActions[A];
  };
export type ConsoleAction = keyof ConsoleActions;
export type ConsoleResults = Json<Results<ConsoleActions>>;
export type ConsoleRequest<A extends ConsoleAction> = JsonParams<ConsoleActions[A]>;
