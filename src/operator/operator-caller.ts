import { KeyspanError } from '../core/errors.js';
import type { AccessKeys } from '../auth/callers/credentials.js';
import type { Sessions } from '../auth/callers/sessions.js';
import type { Directory } from '../auth/directory/directory.js';
import { actingAs, isServiceName, readPrincipal, type Principal } from '../auth/principal.js';
import { inlineSh } from '../core/text/shell-words.js';
import type { OperatorAccessKey } from '../protocol/aws/policy-explanation.js';
import type { VpcEndpoint } from '../auth/request-origin.js';

export interface CallerParts {
  readonly callers: {
    readonly directory: Directory;
    readonly sessions: Sessions;
    readonly keys: AccessKeys;
    readonly vpcEndpoint: VpcEndpoint | undefined;
  };
  /** the account in which user and role names are looked up */
  readonly account: string;
}

/**
 * Finds the principal that the operator names with `--as`. A role becomes a session of that role.
 * @param given an ARN, a user name, `user/NAME` or `role/NAME`
 * @returns the principal, and the id of its user, role or account
 * @throws KeyspanError KeyspanUsage
 */
export function findNamedCaller(
  parts: CallerParts,
  given: string,
): { principal: Principal; id: string } {
  const { principal, id } = requirePrincipal(parts, given);
  return { principal: actingAs(principal), id };
}

/** Like `findNamedCaller`, but a role stays a role. */
export function requirePrincipal(
  { callers: { directory }, account }: CallerParts,
  given: string,
): { principal: Principal; id: string } {
  const principal = findPrincipal(directory, account, given);
  const id = principal && directory.findId(principal);
  if (principal && id !== undefined) return { principal, id };
  throw new KeyspanError('KeyspanUsage', describeUnknown(directory, account, given));
}

function describeUnknown(directory: Directory, account: string, given: string): string {
  if (isServiceName(given)) {
    return `${given} is a service, which only "keyspan policy explain" can stand in for.`;
  }
  const [, kind = 'user', name = given] = /^(user|role)\/(.+)$/.exec(given) ?? [];
  if (given.startsWith('arn:') || !/^[\w+=,.@-]+$/.test(name)) {
    return `There is no user or role ${given}.`;
  }
  const missing = `There is no ${kind} ${name} in the account ${account}.`;
  const other = kind === 'user' ? 'role' : 'user';
  if (directory[other](account, name))
    return `${missing} For the ${other}, write ${other}/${name}.`;
  if (kind === 'role') return `${missing} A seed can create it, and so can IAM's CreateRole.`;
  const create = inlineSh`keyspan aws iam create-user --user-name ${name}`;
  return `${missing} To create it, run ${create}.`;
}

/**
 * Finds the owner of an access key, if there is one, or else the named principal.
 * @throws KeyspanError KeyspanUsage
 */
export function findCaller(
  parts: CallerParts,
  given: string,
  accessKey: OperatorAccessKey | undefined,
): Principal {
  const { sessions, keys } = parts.callers;
  if (!accessKey) return sessions.asCaller(findNamedCaller(parts, given).principal);
  const found = keys.find(accessKey.accessKeyId, accessKey.sessionToken);
  if (found) return found.principal;
  throw new KeyspanError('KeyspanUsage', `Unknown access key ${accessKey.accessKeyId}.`);
}

function findPrincipal(
  directory: Directory,
  account: string,
  given: string,
): Principal | undefined {
  if (given.startsWith('arn:')) return readPrincipal(given);
  const [, kind, name = given] = /^(user|role)\/(.+)$/.exec(given) ?? [];
  const record = kind === 'role' ? directory.role(account, name) : directory.user(account, name);
  return record && readPrincipal(record.arn);
}
