import type { Events } from '../audit/events.js';
import type { Clusters } from '../cluster/clusters.js';
import { USERS } from '../cluster/records/new-cluster.js';
import type { Secrets } from '../cluster/records/secrets.js';
import { listOutdatedPasswords } from '../cluster/users/outdated-passwords.js';
import type { AccessKeyPair } from '../auth/callers/access-keys.js';
import type { CredentialsDocument } from '../protocol/keyspan/credential-actions.js';
import type { OperatorHandlers } from './server.js';
import { selectCluster } from './cluster-actions.js';
import { findNamedCaller, type CallerParts } from './operator-caller.js';

interface CredentialOptions extends CallerParts {
  readonly events: Events;
}

/**
 * Issues credentials for any principal without evaluating policies, as is done for client
 * certificates.
 */
export function credentialHandlers(parts: CredentialOptions) {
  return {
    IssueCredentials: async ({ principal: given, seconds: durationSeconds }) => {
      const { principal: acting, id: of } = findNamedCaller(parts, given);
      const session = { of, policies: [], policyArns: [], tags: new Map<string, string>() };
      const issued = parts.callers.sessions.issue({ principal: acting, session, durationSeconds });
      parts.events.operatorEvent({ action: 'credentials issue', target: acting.arn });
      const { accessKeyId, secretAccessKey, sessionToken } = issued;
      return { accessKeyId, secretAccessKey, sessionToken };
    },
  } satisfies Partial<OperatorHandlers>;
}

/** Shows the root's access key and the passwords that Keyspan generated for a cluster. */
export function rootCredentialHandlers(
  clusters: Clusters,
  secrets: Secrets,
  callers: { rootAccessKey(): AccessKeyPair },
) {
  return {
    Credentials: async ({ cluster: id }) => {
      const cluster = id === undefined ? clusters.own : selectCluster(clusters, id);
      const outdated = cluster ? await listOutdatedPasswords(cluster) : [];
      const findUser = async (username: string): Promise<CredentialsDocument['admin']> => {
        if (!cluster || outdated.includes(username)) return undefined;
        const password = await secrets.findPassword(cluster.id, username);
        return password === undefined ? undefined : { username, password };
      };
      const [admin, cryptoUser] = [await findUser(USERS.admin), await findUser(USERS.cryptoUser)];
      const rootAccessKey = callers.rootAccessKey();
      return { ...(admin && { admin }), ...(cryptoUser && { cryptoUser }), rootAccessKey };
    },
  } satisfies Partial<OperatorHandlers>;
}
