import { USERS } from '../../records/new-cluster.js';
import { commonValue, compareAllHsms } from '../../sessions/hsm-queries.js';
import {
  deregisterAnchor,
  listAnchors,
  registerAnchor,
  setEnforcement,
  type MtlsAdmin,
} from '../mtls-changes.js';
import { audited } from './user-change.js';
import type { HsmSessionHandlers, UserContext } from './user-context.js';

/** The trust anchors and the enforcement of mutual TLS. */
export function mtlsActions({ findCluster, sessions, events }: UserContext) {
  const change = <T>(command: string, token: string, work: (admin: MtlsAdmin) => Promise<T>) => {
    const { cluster, session } = sessions.use(token);
    const record = {
      action: `cluster mtls ${command}`,
      target: `${cluster.id} ${session.username}`,
    };
    return audited({ events }, record, () => work({ cluster: findCluster(cluster.id), session }));
  };
  return {
    MtlsListTrustAnchors: async ({ cluster, session }) => {
      if (session !== undefined) sessions.use(session);
      const { members, users } = findCluster(cluster);
      return { anchors: await listAnchors(members, users) };
    },
    MtlsGetEnforcement: async ({ cluster, session }) => {
      if (session !== undefined) sessions.use(session);
      const { members, users } = findCluster(cluster);
      const answers = await compareAllHsms(members, 'mtls-policy', users);
      return { level: commonValue(answers.map(({ result }) => result.level)) };
    },
    MtlsRegisterTrustAnchor: ({ session, certificate: pem, approval }) =>
      change('register-trust-anchor', session, async (admin) => ({
        anchor: await registerAnchor(admin, { pem, approval }),
      })),
    MtlsDeregisterTrustAnchor: ({ session, ...fields }) =>
      change(`deregister-trust-anchor ${fields.reference}`, session, async (admin) => {
        await deregisterAnchor(admin, fields);
        return {};
      }),
    MtlsSetEnforcement: ({ session, ...fields }, _call, chain) =>
      change(`set-enforcement ${fields.level}`, session, async (admin) => {
        const { record, logins } = findCluster(sessions.use(session).cluster.id);
        await setEnforcement(admin, { ...fields, isMutual: admin.cluster.mtls.trusts(chain) });
        const hasKeyStore = record.origin !== 'installation' && logins.has(USERS.kms);
        return fields.level === 'cluster' && hasKeyStore ? { cutsOffKms: true } : {};
      }),
  } satisfies Partial<HsmSessionHandlers>;
}
