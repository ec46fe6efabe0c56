import { useState } from 'preact/hooks';
import type { ReportedUser, UserReport } from '../../../protocol/console/user-views.js';
import { Empty, ErrorNotice, Page } from '../components/layout.js';
import { List } from '../components/list.js';
import { NewButton } from '../components/new-button.js';
import { ClusterNotFound, NotFound } from '../components/not-found.js';
import { Mark } from '../components/status.js';
import type { Column } from '../components/table.js';
import { ClusterTabs } from '../components/cluster-tabs.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters, type Cluster } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { MutualTls, Quorums } from './policies.js';
import { CreateUser } from './user-forms.js';
import { isLockedOut, Lockout, MissedChanges } from './user-notices.js';
import { UserPage } from './user-page.js';
import {
  Copies,
  describeKey,
  describeLock,
  describeRole,
  isDisputed,
  KeyState,
  LockState,
} from './user-state.js';
import { isUsable } from '../../../protocol/cloudhsm/usable-states.js';

export function UsersPage() {
  const active = clusters.value.filter(({ state }) => isUsable(state));
  const wanted = params.value['cluster'];
  const cluster = wanted ? clusters.value.find(({ id }) => id === wanted) : active[0];
  if (wanted && !cluster) return <ClusterNotFound id={wanted} />;
  if (!cluster || !isUsable(cluster.state)) return <NoActiveCluster id={wanted} />;
  // the key discards the previous cluster's report, which a query would go on showing
  return <ClusterUsers key={cluster.id} cluster={cluster} all={active} />;
}

function ClusterUsers({ cluster, all }: { cluster: Cluster; all: readonly Cluster[] }) {
  const [isCreating, setCreating] = useState(false);
  const { data: report, error } = useQuery('UserReport', { cluster: cluster.id });
  const wanted = params.value['user'];
  if (wanted && report?.users) {
    const user = report.users.find(({ username }) => username === wanted);
    if (user) return <UserPage key={wanted} cluster={cluster} report={report} user={user} />;
    const list = <a href={link('users', { cluster: cluster.id })}>All users of {cluster.id}</a>;
    return <NotFound noun="HSM user" name={wanted} list={list} />;
  }
  const canCreate = report?.users !== undefined && !isLockedOut(report);
  const create = canCreate && (
    <NewButton isOpen={isCreating} setOpen={setCreating}>
      New user
    </NewButton>
  );
  const summary = (
    <>Who may use {nameCluster(cluster.id)}. Each HSM keeps its own users, so they can disagree.</>
  );
  return (
    <Page title="HSM users" summary={summary} actions={create}>
      <ClusterTabs
        clusters={all}
        current={cluster.id}
        linkTo={(id) => link('users', { cluster: id })}
      />
      <ErrorNotice error={error} />
      {report && isLockedOut(report) && <Lockout />}
      {report && <MissedChanges report={report} />}
      {canCreate && isCreating && (
        <CreateUser cluster={cluster} report={report} onDone={() => setCreating(false)} />
      )}
      {report && <Users cluster={cluster} report={report} />}
      {report && (
        <div class="columns">
          {report.quorum && <Quorums quorum={report.quorum} users={report.users ?? []} />}
          <MutualTls mtls={report.mtls} cluster={cluster} />
        </div>
      )}
    </Page>
  );
}

const listColumns = (cluster: string): Column<ReportedUser>[] => [
  {
    title: 'User',
    value: ({ username }) => username,
    cell: ({ username: user }) => <a href={link('users', { cluster, user })}>{user}</a>,
  },
  {
    title: 'Role',
    value: ({ role }) => describeRole(role),
    cell: ({ role }) => describeRole(role),
  },
  { title: 'Login', value: describeLock, cell: (user) => <LockState user={user} /> },
  {
    title: 'Second factor',
    class: 'wide',
    value: ({ mfa }) => describeKey(mfa),
    cell: ({ mfa }) => <KeyState strategies={mfa} />,
  },
  {
    title: 'Quorum key',
    class: 'wide',
    value: ({ quorum }) => describeKey(quorum),
    cell: ({ quorum }) => <KeyState strategies={quorum} />,
  },
  {
    title: 'HSMs',
    class: 'wide',
    value: (user) => (isDisputed(user) ? 'Disagree' : 'Agree'),
    cell: (user) =>
      isDisputed(user) ? <Mark tone="warn">Disagree</Mark> : <Mark tone="yes">Agree</Mark>,
  },
];

function Users({ cluster, report: { users } }: { cluster: Cluster; report: UserReport }) {
  if (users) {
    return (
      <List
        title="Users"
        noun="user"
        name="users"
        columns={listColumns(cluster.id)}
        rows={users}
        rowKey={({ username }) => username}
        empty={<Empty title="No users" />}
        below={(user) => isDisputed(user) && <Copies user={user} />}
      />
    );
  }
  return (
    <div class="panel">
      <Empty
        title="No HSM is active"
        action={<a href={link('cluster', { id: cluster.id })}>Start or add an HSM</a>}
      >
        The users are kept on the HSMs.
      </Empty>
    </div>
  );
}

const NoActiveCluster = ({ id }: { id: string | undefined }) => (
  <Page title="HSM users">
    <div class="panel">
      <Empty
        title={id ? `${nameCluster(id)} is not active` : 'No cluster is active'}
        action={<a href={link('initialization', { cluster: id })}>Initialize a cluster</a>}
      >
        HSM users exist only in an active cluster.
      </Empty>
    </div>
  </Page>
);
