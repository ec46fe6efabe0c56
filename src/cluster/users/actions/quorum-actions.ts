import { ClusterUsers } from '../cluster-users.js';
import { deleteTokens, listTokens, newTokens, quorumValues, setQuorumValue } from '../quorum.js';
import type { RunningCluster } from '../../running-cluster.js';
import { changeMfa, changeQuorum, mfaTokens, readPublicPem } from '../user-factors.js';
import { replicateUser } from '../user-transfer.js';
import {
  audited,
  withShownPassword,
  refuseKmsUser,
  userChange,
  type Login,
} from './user-change.js';
import type { HsmSessionHandlers, UserContext } from './user-context.js';

/** Second factors and quorum approval (M of N users). */
export function quorumActions(context: UserContext) {
  return {
    ...approvals(context),
    ...factors(context),
    ...transfers(context),
  } satisfies Partial<HsmSessionHandlers>;
}

function approvals({ findCluster, sessions, events }: UserContext) {
  const auditedAction = async <T>(
    action: string,
    session: string,
    work: (login: Login) => Promise<T>,
  ) => {
    const login = sessions.use(session);
    const target = `${login.cluster.id} ${login.session.username}`;
    return await audited({ events }, { action, target }, () => work(login));
  };
  return {
    QuorumList: async ({ cluster, session }) => {
      if (session !== undefined) sessions.use(session);
      return { tokens: await listTokens(findCluster(cluster).members) };
    },
    QuorumListValues: async ({ cluster, session }) => {
      if (session !== undefined) sessions.use(session);
      const { members, users } = findCluster(cluster);
      return await quorumValues(members, users);
    },
    QuorumGenerate: ({ session, service, key: reference }, call) =>
      auditedAction(`quorum generate ${service}`, session, async (login) => {
        const { cluster, session: user } = login;
        cluster.requireWritable();
        const key = reference && (await cluster.keys.resolve(user, reference, call));
        return { tokens: await newTokens(user, { service, ...(key !== undefined && { key }) }) };
      }),
    QuorumSetValue: ({ session, service, value, approval }) =>
      auditedAction(`quorum set-quorum-value ${service} ${value}`, session, async (login) => {
        await setQuorumValue(login.session, { service, value, approval });
        return {};
      }),
    QuorumDelete: ({ session, scope }) =>
      auditedAction(`quorum delete ${scope}`, session, async (login) => {
        // a change to users needs its token on every HSM or on none
        await login.cluster.users.betweenChanges(() => deleteTokens(login.session, scope));
        return {};
      }),
  } satisfies Partial<HsmSessionHandlers>;
}

function factors({ findCluster, sessions, secrets, events }: UserContext) {
  const change = userChange({ sessions, events, findCluster });
  return {
    UserMfaTokens: async ({ cluster: id, username, role }) => {
      const cluster = findCluster(id);
      await new ClusterUsers({ cluster, secrets }).expect(username, role);
      return { tokens: await mfaTokens(cluster.members, username) };
    },
    UserChangeMfa: (user) =>
      change('user change-mfa', user, async ({ cluster, session }) => {
        const { session: _, publicKey: pem, tokens, ...fields } = user;
        refuseKmsUser(cluster, user.username);
        const publicKey = pem === undefined ? undefined : readPublicPem(pem);
        await withShownPassword({ cluster, secrets }, user, () =>
          changeMfa(session, { ...fields, publicKey }, tokens),
        );
      }),
    UserChangeQuorum: async ({ session: token, publicKey, tokens }) => {
      const { cluster, session } = sessions.use(token);
      const target = `${cluster.id} ${session.username}`;
      return await audited({ events }, { action: 'user change-quorum', target }, () =>
        changeQuorum(session, readPublicPem(publicKey), tokens),
      );
    },
  } satisfies Partial<HsmSessionHandlers>;
}

function transfers({ sessions, secrets, events, findCluster }: UserContext) {
  return {
    UserReplicate: async ({ session, destination: other, username, role }) => {
      const [source, destination] = [sessions.use(session), sessions.use(other)];
      const name = username.toLowerCase();
      const target = `${source.cluster.id} ${destination.cluster.id} ${name}`;
      return await audited({ events }, { action: 'user replicate', target }, async () => {
        for (const { cluster } of [source, destination]) refuseKmsUser(cluster, username);
        const cluster: RunningCluster = findCluster(destination.cluster.id);
        const user = { username, role };
        return { user: await replicateUser(source, destination, user, { cluster, secrets }) };
      });
    },
  } satisfies Partial<HsmSessionHandlers>;
}
