import { tryOr } from '../../core/fallback.js';
import type { Enforcer } from '../enforcement.js';
import type { PermissionObserver } from './permission-observer.js';
import type { PolicyDocument } from './policy-document.js';
import type { Organization } from '../organization.js';
import type { Principal } from '../principal.js';

/** The policies, names and tags that a principal's account defines for it. */
export interface IamIdentity {
  /** its identity policies and those of its groups; for a session, those of its role */
  readonly policies: readonly PolicyDocument[];
  /** its permissions boundary: identity policies allow nothing beyond it */
  readonly boundary?: PolicyDocument | undefined;
  /** its session policies */
  readonly session?: readonly PolicyDocument[] | undefined;
  /**
   * The ARNs that refer to the principal in policies and grants, including the full ARN of a
   * session's role. Absent if the account does not know the principal, in which case
   * `Principal.names` applies.
   */
  readonly names?: readonly string[] | undefined;
  /** its tags, for aws:PrincipalTag */
  readonly tags: ReadonlyMap<string, string>;
  /** aws:PrincipalArn: its own ARN, or the full ARN of a session's role */
  readonly arn?: string | undefined;
  /** aws:userid: its unique id; for a session `ROLE-ID:SESSION-NAME` */
  readonly userId?: string | undefined;
}

/** The value of `aws:PrincipalArn`: the principal's own ARN, or that of a session's role. */
export const principalArn = (principal: Principal, identity: IamIdentity): string =>
  identity.arn ?? principal.names.at(-1) ?? principal.arn;

/**
 * Returns a principal's unique id, if known. Never throws, because audit records must always be
 * written.
 */
export function findUserId(identities: Identities, principal: Principal): string | undefined {
  return tryOr(() => identities.of(principal).userId, undefined);
}

/** The services whose service-linked role Keyspan creates when it is first needed. */
export type LinkedService =
  | 'cloudhsm.amazonaws.com'
  | 'cks.kms.amazonaws.com'
  | 'mrk.kms.amazonaws.com';

/** What other services need from IAM. */
export interface Identities extends Enforcer {
  /** records the permissions that are used */
  readonly observer?: PermissionObserver | undefined;
  /** true while a command runs with `--as`, when every caller is treated as under test */
  readonly isUnderTest?: boolean;
  /**
   * An unknown principal has no policies. This runs for every request, so it must not do I/O.
   */
  of(principal: Principal): IamIdentity;
  /** The current ARN of the user who has this unique id. */
  findUserArn?(account: string, id: string): string | undefined;
  /** The user or role that has this unique id, in any account. */
  findArnById?(id: string): string | undefined;
  /** The ARN of the user or role that has this name, whatever its path and letter case. */
  findNamesake?(principal: Principal): string | undefined;
  /** Whether someone has created users or roles in an account. */
  hasPrincipals?(account: string): boolean;
  /** The organization of an account, if it has one. Like `of`, this does no I/O. */
  organization?(account: string): Organization | undefined;
  /**
   * Creates a service's role in an account, unless it exists.
   * @param nowMs simulated time
   */
  linkService?(account: string, service: LinkedService, nowMs: number): Promise<void>;
}
