import type { Events } from '../../audit/events.js';
import type { Clusters } from '../../cluster/clusters.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { KeyspanError } from '../../core/errors.js';
import { lastPart } from '../../core/arn.js';
import type { AccessKeyPair } from '../../iam/callers/access-keys.js';
import type { Directory } from '../../iam/directory/directory.js';
import { parsePrincipal, readPrincipal, type Principal } from '../../iam/principal.js';
import type { Sessions } from '../../iam/callers/sessions.js';
import type { AdminHandlers } from './admin.js';

interface CredentialOptions {
  readonly callers: { readonly directory: Directory; readonly sessions: Sessions };
  /** the account in which user and role names are looked up */
  readonly account: string;
  readonly events: Events;
}

/** The session name used when the operator assumes a role. */
const SESSION_NAME = 'keyspan';

/**
 * Issues credentials for any principal without evaluating policies, as is done for client
 * certificates.
 */
export function credentialHandlers(
  parts: CredentialOptions,
): Pick<AdminHandlers, 'IssueCredentials'> {
  return {
    IssueCredentials: async ({ principal: given, seconds: durationSeconds }) => {
      const { directory, sessions } = parts.callers;
      const principal = findPrincipal(directory, parts.account, given);
      const of = principal && directory.findId(principal);
      if (!principal || of === undefined) {
        const message = `Unknown user or role ${given} (use role/NAME for a role).`;
        throw new KeyspanError('KeyspanUsage', message);
      }
      const session = { of, policies: [], policyArns: [], tags: new Map<string, string>() };
      const acting = actingAs(principal);
      const issued = sessions.issue({ principal: acting, session, durationSeconds });
      parts.events.operatorEvent({ action: 'credentials issue', target: acting.arn });
      const { accessKeyId, secretAccessKey, sessionToken } = issued;
      return { accessKeyId, secretAccessKey, sessionToken };
    },
  };
}

/** Shows the root's access key and the HSM users that `up` created on the own cluster. */
export function rootCredentialHandlers(
  clusters: Clusters,
  secrets: Secrets,
  callers: { rootAccessKey(): AccessKeyPair },
): Pick<AdminHandlers, 'Credentials'> {
  return {
    Credentials: async () => {
      const { own } = clusters;
      const rootAccessKey = callers.rootAccessKey();
      if (!own) return { rootAccessKey };
      const user = async (username: string): Promise<{ username: string; password: string }> => ({
        username,
        password: await secrets.getPassword(own.id, username),
      });
      const [admin, cryptoUser] = [await user(USERS.admin), await user(USERS.cryptoUser)];
      return { admin, cryptoUser, rootAccessKey };
    },
  };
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

/** Converts a role to a session of that role, because a role can only be used through a session. */
function actingAs(principal: Principal): Principal {
  if (principal.type !== 'Role') return principal;
  const { partition, account, arn } = principal;
  const name = lastPart(arn);
  return parsePrincipal(`arn:${partition}:sts::${account}:assumed-role/${name}/${SESSION_NAME}`);
}
