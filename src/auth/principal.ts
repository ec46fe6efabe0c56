import { createHash } from 'node:crypto';
import { localizeArn, lastPart, parseArn, rootArn } from '../core/arn.js';
import { KeyspanError } from '../core/errors.js';

declare const brand: unique symbol;
/** The ARN of a caller that `parsePrincipal` accepted. */
export type PrincipalArn = string & { readonly [brand]: 'PrincipalArn' };

/** The caller: an account root, a user, a role, a session of a role, or one of AWS's services. */
export interface Principal {
  readonly arn: PrincipalArn;
  readonly type: 'Account' | 'User' | 'Role' | 'AssumedRole' | 'Service';
  readonly partition: string;
  /** twelve digits */
  readonly account: string;
  /**
   * Every ARN that can refer to this principal in a policy, derived from its own ARN. For a session
   * this includes its role's ARN, but without the path, which only the role's account knows.
   */
  readonly names: readonly string[];
  /** the account root, which represents the whole account */
  readonly root: string;
  /** set for temporary credentials */
  readonly session?: PrincipalSession | undefined;
  /** set for the access keys of `--as`, which must have every permission that AWS asks for */
  readonly isUnderTest?: true;
}

/** The attributes of temporary credentials, fixed when they are issued. */
export interface PrincipalSession {
  /** the id of the session's user or role; for a root, its account id */
  readonly of: string;
  /** session policies: the session has no permissions beyond them */
  readonly policies: readonly string[];
  /** managed policies that restrict it in the same way */
  readonly policyArns: readonly string[];
  /** added to the role's tags */
  readonly tags: ReadonlyMap<string, string>;
  /** the keys of the tags that pass on to sessions assumed from this one */
  readonly transitive?: readonly string[] | undefined;
  /** the original user, which passes on to all sessions assumed from this one */
  readonly sourceIdentity?: string | undefined;
  /** real time in milliseconds since 1970 */
  readonly issuedAtMs: number;
}

const NAME = '[\\w+=,.@-]{1,128}';
const PATH = '(?:[!-~]*/)?';
const IAM_RESOURCE = new RegExp(`^(user|role)/${PATH}(${NAME})$`);
const SESSION = new RegExp(`^assumed-role/(${NAME})/(${NAME})$`);
/** IAM's limit for ARNs */
const ARN_MAX_CHARS = 2048;

/** Parses a principal's ARN, in which `arn:aws:` stands for the installation's partition. */
export function readPrincipal(given: string): Principal | undefined {
  const text = localizeArn(given);
  if (text.length > ARN_MAX_CHARS) return undefined;
  const arn = parseArn(text);
  if (!arn || arn.account === 'aws' || arn.account === '' || arn.region !== '') return undefined;
  const { partition, account, resource } = arn;
  const root = `arn:${partition}:iam::${account}:root`;
  const common = { arn: text as PrincipalArn, partition, account, root };
  if (arn.service === 'iam') {
    if (resource === 'root') return { ...common, type: 'Account', names: [text] };
    const match = IAM_RESOURCE.exec(resource);
    if (!match) return undefined;
    const type = match[1] === 'user' ? 'User' : 'Role';
    return { ...common, type, names: [text] };
  }
  if (arn.service !== 'sts') return undefined;
  const session = SESSION.exec(resource);
  if (!session) return undefined;
  const role = `arn:${partition}:iam::${account}:role/${session[1]}`;
  return { ...common, type: 'AssumedRole', names: [text, role] };
}

/**
 * Parses a principal's ARN: `arn:aws:iam::ACCOUNT:root`, `…:user/NAME`, `…:role/NAME` or
 * `arn:aws:sts::ACCOUNT:assumed-role/ROLE/SESSION`.
 * @throws ValidationException for other ARNs
 */
export function parsePrincipal(arn: string): Principal {
  const principal = readPrincipal(arn);
  if (principal) return principal;
  const message =
    'A principal must be the ARN of an account root, a user, a role or a role session.';
  throw new KeyspanError('ValidationException', message);
}

export const isServiceName = (name: string): boolean =>
  /^(?:[a-z0-9-]+\.)+amazonaws\.com(?:\.cn)?$/.test(name);

/**
 * Only the operator's questions have such a caller. `readPrincipal` never returns one, so no
 * request can claim to be one. It belongs to no account, and its name stands in for its ARN.
 * @param account the account of the resource for which it calls
 */
export const servicePrincipal = (name: string, account: string): Principal => ({
  ...parsePrincipal(rootArn(account)),
  type: 'Service',
  arn: name as PrincipalArn,
  names: [name],
  root: name,
});

/** Nobody can change the policies of a service-linked role. */
export const isServiceLinked = (arn: string): boolean => arn.includes(':role/aws-service-role/');

const FEDERATED_USER = /^arn:[a-z-]+:sts::\d{12}:federated-user\/[\w+=,.@-]{2,32}$/;

/**
 * Whether an ARN names a federated user (STS, GetFederationToken), which policies and grants
 * accept.
 */
export const isFederatedUser = (arn: string): boolean => FEDERATED_USER.test(arn);

/** Removes the path from a role's ARN, as in the ARNs of its sessions. */
export function withoutPath(arn: string): string {
  return arn.replace(/^(arn:[a-z-]+:iam::\d{12}:role\/).*\/([^/]+)$/, '$1$2');
}

/** The canonical user id by which S3 knows an account. */
export const toCanonicalId = (account: string): string =>
  createHash('sha256').update(account).digest('hex');

/** The session name used when the operator assumes a role. */
const SESSION_NAME = 'keyspan';

/** Converts a role to a session of that role, because a role can only be used through a session. */
export function actingAs(principal: Principal): Principal {
  if (principal.type !== 'Role') return principal;
  const { partition, account, arn } = principal;
  const name = lastPart(arn);
  return parsePrincipal(`arn:${partition}:sts::${account}:assumed-role/${name}/${SESSION_NAME}`);
}
