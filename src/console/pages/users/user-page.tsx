import type { ReportedUser, UserReport } from '../../../protocol/console/user-views.js';
import { Details, Notice, Page, Panel } from '../components/layout.js';
import { nameCluster } from '../state/cluster-name.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { ChangePassword, CreateUser, DeleteUser, type FormProps } from './user-forms.js';
import { isLockedOut, Lockout, MissedChanges } from './user-notices.js';
import { Copies, describeRole, isDisputed, KeyState, LockState } from './user-state.js';

export function UserPage(props: FormProps & { user: ReportedUser }) {
  const { cluster, report, user } = props;
  const { username } = user;
  const list = link('users', { cluster: cluster.id });
  const advice = adviseOn(user, report);
  return (
    <Page
      title={username}
      badge={<LockState user={user} />}
      summary={<a href={list}>All users of {cluster.id}</a>}
    >
      {isLockedOut(report) ? <Lockout /> : advice && <Notice tone="warn">{advice}</Notice>}
      <MissedChanges report={report} only={username} />
      {username === 'kmsuser' && <DependentStore cluster={cluster.id} />}
      <div class="columns">
        <Panel title="Overview">
          <Details
            items={[
              ['Cluster', nameCluster(cluster.id)],
              ['Role', describeRole(user.role)],
              ['Second factor', <KeyState strategies={user.mfa} />],
              ['Quorum key', <KeyState strategies={user.quorum} />],
            ]}
          />
        </Panel>
        <Panel title="On the HSMs" aside={isDisputed(user) ? 'They disagree' : 'They agree'}>
          <Copies user={user} />
        </Panel>
      </div>
      {!isLockedOut(report) && <Changes {...props} />}
    </Page>
  );
}

function Changes({ user, ...props }: FormProps & { user: ReportedUser }) {
  const { cluster } = props;
  const { username } = user;
  // a user with two roles is repaired one role at a time
  const role = user.copies.find(({ value }) => value)?.value?.role;
  const isReserved = cluster.isForKms && username === 'kmsuser';
  if (isReserved || (role !== 'admin' && role !== 'crypto-user')) {
    return (
      <p class="muted">
        {isReserved ? 'KMS' : 'CloudHSM itself'} logs in as this user, so it cannot be changed.
      </p>
    );
  }
  const target = { username, role };
  const showList = () => (location.hash = link('users', { cluster: cluster.id }));
  return (
    <>
      {user['cluster-coverage'] === 'inconsistent' && <CreateUser {...props} existing={target} />}
      <div class="columns">
        <ChangePassword {...props} target={target} />
        <DeleteUser {...props} target={target} onDone={showList} />
      </div>
    </>
  );
}

function DependentStore({ cluster }: { cluster: string }) {
  const store = useQuery('KeyStoreList', {}).data?.stores.find((one) => one.cluster === cluster);
  return store ? (
    <Notice tone="warn">
      The key store <a href={link('key-stores', { id: store.id })}>{store.name}</a> logs in as this
      user. If you set a password here or delete the user, KMS cannot log in again until you repair
      the store.
    </Notice>
  ) : null;
}

/** The repairs of docs/reference/cloudhsm-cli.md, "Users that differ". */
function adviseOn(user: ReportedUser, { absent }: UserReport): string | undefined {
  if (user.role === 'inconsistent') {
    return 'The HSMs give this user different roles. Delete it once for each, and create it again.';
  }
  if (user['cluster-coverage'] === 'inconsistent') {
    return 'Some HSMs lack this user. Create it again with its password, or delete it.';
  }
  if (user.locked !== 'false') {
    return 'Too many wrong passwords have locked this user. A new password unlocks it.';
  }
  const isBack = (id: string): boolean => absent.every(({ hsm }) => hsm !== id);
  // `MissedChanges` covers the HSMs that are out of service
  if (user.copies.length <= 1 && !user['missed-by']?.some(isBack)) return undefined;
  return 'An HSM missed a change to this user. Repeat that change while the HSM is active.';
}
