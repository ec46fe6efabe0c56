import { X509Certificate } from 'node:crypto';
import type { ControlPlane } from '../../cluster/control-plane/control-plane.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { queryAllHsms, type Answer } from '../../cluster/sessions/hsm-queries.js';
import { mergeUsers } from '../../cluster/users/cluster-users.js';
import { formatName } from '../../core/x509.js';
import type { ViewHandlers } from '../server/page-actions.js';
import { formatAnchorReference } from '../../protocol/hsm/mtls-frames.js';
import type {
  Answers,
  MtlsReport,
  ReportedUser,
  USER_VIEWS,
} from '../../protocol/console/user-views.js';

export const userViews = (
  control: Pick<ControlPlane, 'find'>,
): Pick<ViewHandlers, keyof typeof USER_VIEWS> => ({
  UserReport: async ({ cluster: id }) => {
    const cluster = control.find(id);
    const { members } = cluster;
    const absent = members
      .filter(({ channel }) => !channel)
      .map(({ id: hsm }) => ({ hsm, missed: cluster.users.listMissed(hsm) }));
    const known = { mtls: describeMtls(cluster), absent };
    if (absent.length === members.length) return known;
    // mutual TLS applies to clients; like the cluster's review, this asks the HSMs directly
    const [users, values] = await Promise.all([
      listUsers(cluster),
      queryAllHsms(members, 'quorum-values', {}),
    ]);
    return { ...known, users, quorum: groupAnswers(values, (all) => all) };
  },
});

async function listUsers(cluster: RunningCluster): Promise<ReportedUser[]> {
  const answers = await queryAllHsms(cluster.members, 'user-list', {});
  const byName = answers.map((answer) => ({
    ...answer,
    result: new Map(answer.result.users.map((user) => [user.username, user])),
  }));
  return mergeUsers(answers.map(({ result }) => result.users)).map((user) => ({
    ...user,
    'missed-by': cluster.users.missedBy(user.username),
    copies: groupAnswers(byName, (users) => users.get(user.username) ?? null),
  }));
}

function groupAnswers<R, T>(answers: readonly Answer<R>[], pick: (result: R) => T): Answers<T> {
  const groups = new Map<string, { hsms: string[]; value: T }>();
  for (const { member, result } of answers) {
    const value = pick(result);
    const name = JSON.stringify(value);
    groups.set(name, { hsms: [...(groups.get(name)?.hsms ?? []), member.id], value });
  }
  return [...groups.values()];
}

const describeMtls = ({ mtls, members }: RunningCluster): MtlsReport => ({
  level: mtls.policy.level,
  anchors: mtls.policy.anchors.map(({ reference, certificate }) => {
    const { subject, validTo } = new X509Certificate(certificate);
    return {
      reference: formatAnchorReference(reference),
      subject: formatName(subject),
      notAfterMs: Date.parse(validTo),
    };
  }),
  outdated: members.map(({ id }) => id).filter((id) => mtls.isOutdatedOn(id)),
});
