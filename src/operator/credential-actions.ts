import type { Events } from '../audit/events.js';
import type { Clusters } from '../cluster/clusters.js';
import { USERS } from '../cluster/records/new-cluster.js';
import type { Secrets } from '../cluster/records/secrets.js';
import type { AccessKeyPair } from '../auth/callers/access-keys.js';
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
export function credentialHandlers(
  parts: CredentialOptions,
): Pick<OperatorHandlers, 'IssueCredentials'> {
  return {
    IssueCredentials: async ({ principal: given, seconds: durationSeconds }) => {
      const { principal: acting, id: of } = findNamedCaller(parts, given);
      const session = { of, policies: [], policyArns: [], tags: new Map<string, string>() };
      const issued = parts.callers.sessions.issue({ principal: acting, session, durationSeconds });
      parts.events.operatorEvent({ action: 'credentials issue', target: acting.arn });
      const { accessKeyId, secretAccessKey, sessionToken } = issued;
      return { accessKeyId, secretAccessKey, sessionToken };
    },
  };
}

/** Shows the root's access key and the HSM users that `up` created on the default cluster. */
export function rootCredentialHandlers(
  clusters: Clusters,
  secrets: Secrets,
  callers: { rootAccessKey(): AccessKeyPair },
): Pick<OperatorHandlers, 'Credentials'> {
  return {
    Credentials: async ({ cluster }) => {
      const { own } = clusters;
      const rootAccessKey = callers.rootAccessKey();
      // the users of other clusters chose their own passwords
      const isOwn = cluster === undefined || selectCluster(clusters, cluster) === own;
      if (!own || !isOwn) return { rootAccessKey };
      const user = async (username: string): Promise<{ username: string; password: string }> => ({
        username,
        password: await secrets.getPassword(own.id, username),
      });
      const [admin, cryptoUser] = [await user(USERS.admin), await user(USERS.cryptoUser)];
      return { admin, cryptoUser, rootAccessKey };
    },
  };
}
