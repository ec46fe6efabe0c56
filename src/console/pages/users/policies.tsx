import type { HsmQuorumValues } from '../../../protocol/hsm/quorum-frames.js';
import type { AdminService } from '../../../protocol/hsm/user-schemas.js';
import type { Answers, MtlsReport, ReportedUser } from '../../../protocol/console/user-views.js';
import { Details, Notice, Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatDate, plural } from '../state/format.js';
import type { Cluster } from '../state/live.js';
import { HsmAnswers } from './user-state.js';

const PROTECTED: Readonly<Record<AdminService, string>> = {
  user: 'Changes to users',
  quorum: 'Changes to these values',
  cluster: 'Changes to mutual TLS',
};

/** The value 1 means that the admin acts alone. */
const describeValue = (value = 1): string => (value === 1 ? 'Not needed' : `${value} admins`);

export function Quorums(props: {
  quorum: Answers<HsmQuorumValues>;
  users: readonly ReportedUser[];
}) {
  const { quorum, users } = props;
  const approvers = users.filter((user) => user.role === 'admin' && user.quorum.length > 0);
  const differs = (service: AdminService): boolean =>
    new Set(quorum.map(({ value }) => value[service])).size > 1;
  const columns: Column<AdminService>[] = [
    { title: 'Service', class: 'mono', cell: (service) => service },
    { title: 'Protects', class: 'fill wide', cell: (service) => PROTECTED[service] },
    {
      title: 'Approvals',
      cell: (service) =>
        differs(service) ? (
          <Mark tone="warn">Inconsistent</Mark>
        ) : (
          describeValue(quorum[0]?.value[service])
        ),
    },
  ];
  return (
    <Panel title="Quorums" aside={`${plural(approvers.length, 'admin')} with a quorum key`} flush>
      <Table
        label="Quorums"
        columns={columns}
        rows={Object.keys(PROTECTED) as AdminService[]}
        rowKey={(service) => service}
        below={(service) =>
          differs(service) && (
            <HsmAnswers answers={quorum} describe={(values) => describeValue(values[service])} />
          )
        }
      />
    </Panel>
  );
}

export function MutualTls({ mtls, cluster }: { mtls: MtlsReport; cluster: Cluster }) {
  const { level, anchors, outdated } = mtls;
  const state =
    level === 'cluster' ? <Mark tone="ok">Enforced</Mark> : <Mark tone="off">Not enforced</Mark>;
  return (
    <Panel title="Mutual TLS" aside={state}>
      <p class="muted">{explainLevel(mtls, cluster)}</p>
      {anchors.length > 0 && (
        <Details
          items={anchors.map(({ reference, subject, notAfterMs }) => [
            `Trust anchor ${reference}`,
            <>
              {subject} <span class="muted">until {formatDate(notAfterMs)}</span>
            </>,
          ])}
        />
      )}
      {outdated.length > 0 && (
        <Notice tone="warn">
          {outdated.join(', ')} missed a change to these settings. Repeat it while every HSM is
          active.
        </Notice>
      )}
    </Panel>
  );
}

function explainLevel({ level, anchors }: MtlsReport, { isForKms }: Cluster) {
  if (level === 'cluster') {
    return 'Clients need a certificate from a trust anchor. KMS has none, so key stores fail.';
  }
  if (isForKms) return 'This cluster holds the keys of KMS, so it cannot enforce mutual TLS.';
  return (
    <>
      Clients need no certificate. {anchors.length === 0 && 'No trust anchor is registered. '}
      Change this with <code>cloudhsm-cli cluster mtls</code>.
    </>
  );
}
