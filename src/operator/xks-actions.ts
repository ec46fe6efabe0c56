import type { Events } from '../audit/events.js';
import { USERS } from '../cluster/records/new-cluster.js';
import type { ServedCluster } from '../cluster/served-cluster.js';
import { asBuffer, wipe } from '../core/bytes.js';
import { KeyspanError } from '../core/errors.js';
import type { XksTenant, XksTenants } from '../aws/xks-proxy/tenants/tenants.js';
import type { XksTenantStatus } from '../protocol/keyspan/xks-actions.js';
import type { OperatorHandlers } from './server.js';

interface XksActionsOptions {
  readonly tenants: XksTenants;
  /** called after each change to a tenant */
  readonly changed: () => void;
  /** see `selectCluster` */
  readonly cluster: (id?: string) => Pick<ServedCluster, 'login' | 'logout' | 'record'>;
  /** simulated time, in milliseconds since 1970 */
  readonly simulated: () => number;
  readonly events: Pick<Events, 'operatorEvent'>;
}

/** The operator's actions on the tenants of the XKS proxy. */
export function xksHandlers(options: XksActionsOptions) {
  const { tenants, changed, cluster, simulated, events } = options;
  const recordChange = (action: string, target: string): void => {
    changed();
    events.operatorEvent({ action, target });
  };
  return {
    XksCredentialCreate: async ({ path, cluster: id, user, policy }) => {
      const other = id !== undefined && cluster(id).record.origin === 'caller' ? id : undefined;
      if (other && !user) {
        throw new KeyspanError('KeyspanUsage', `Name a crypto-user of ${other} with --user.`);
      }
      const username = (user?.name ?? USERS.cryptoUser).toLowerCase();
      if (user) await checkLogin(cluster(id), username, user.password);
      const password = user && Buffer.from(user.password);
      const terms = { uriPath: path, user: username, cluster: other, password, policy };
      const { id: accessKeyId, secret } = await tenants.create(terms, simulated());
      wipe(password);
      recordChange('xks credential create', `${accessKeyId} ${path}`);
      return {
        XksProxyUriPath: path,
        XksProxyAuthenticationCredential: {
          AccessKeyId: accessKeyId,
          RawSecretAccessKey: asBuffer(secret).toString('latin1'),
        },
      };
    },
    XksCredentialList: async () => ({ tenants: tenants.all().map(toTenantStatus) }),
    XksCredentialDelete: async ({ accessKeyId }) => {
      if (!(await tenants.delete(accessKeyId))) {
        throw new KeyspanError('KeyspanUsage', `There is no XKS credential ${accessKeyId}.`);
      }
      recordChange('xks credential delete', accessKeyId);
      return { accessKeyId };
    },
    XksPolicySet: async ({ path, policy }) => {
      await tenants.setPolicy(path, policy);
      recordChange('xks policy', path);
      return { path };
    },
  } satisfies Partial<OperatorHandlers>;
}

const toTenantStatus = ({
  uriPath: path,
  user,
  cluster,
  policyText,
  credentials,
}: XksTenant): XksTenantStatus => ({
  path,
  user,
  ...(cluster !== undefined && { cluster }),
  ...(policyText !== undefined && { policy: policyText }),
  credentials: credentials.map(({ id, createdAt }) => ({
    accessKeyId: id,
    created: new Date(createdAt).toISOString(),
  })),
});

/** @throws KeyspanError the HSMs' refusal, or KeyspanUsage if the user is an admin */
async function checkLogin(
  cluster: Pick<ServedCluster, 'login' | 'logout'>,
  username: string,
  password: string,
): Promise<void> {
  const session = await cluster.login(username, password);
  const { role } = session;
  cluster.logout(session);
  if (role === 'crypto-user') return;
  throw new KeyspanError('KeyspanUsage', `The user ${username} is not a crypto-user.`);
}
