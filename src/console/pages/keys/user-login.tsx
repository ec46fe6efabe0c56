import { signal } from '@preact/signals';
import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useChoice, useField } from '../components/fields.js';
import { Empty, Panel } from '../components/layout.js';
import { defineAction } from '../state/actions.js';
import { cloudhsmCli, explainMtls, type HsmUser } from '../state/callers.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { isUsable } from '../../../protocol/cloudhsm/usable-states.js';

export interface Login {
  readonly user: HsmUser;
  readonly session: string;
}

/** The HSM user who is logged in. It is kept only in memory, and the password not at all. */
export const login = signal<Login>();

export function UserLogin() {
  const active = clusters.value.filter(({ state }) => isUsable(state)).map(({ id }) => id);
  const clusterField = useChoice(params.value['cluster'] || active[0]);
  const [name, password] = [useField(), useField()];
  const cluster = clusterField.value;
  const { data } = useQuery('UserReport', active.includes(cluster) ? { cluster } : undefined);
  if (active.length === 0) return <NoActiveCluster />;
  const names = data?.users
    ?.filter(({ role }) => role === 'crypto-user')
    .map(({ username }) => username);
  const user = { cluster, username: name.value.trim(), role: 'crypto-user' } as const;
  const command = cloudhsmCli({ ...user, username: user.username || 'NAME' }, 'key list --verbose');
  return (
    <Panel title="Log in as a crypto-user">
      <p class="muted">
        The HSMs show a key only to its owner and to the users it is shared with.{' '}
        <code>keyspan credentials</code> prints the name and password of the user that Keyspan
        created.
      </p>
      <ActionForm
        submit="Log in"
        action={defineAction(command, 'UserLogin', { ...user, password: password.value })}
        blocked={explainMtls(cluster)}
        onDone={({ session }) => (login.value = { user, session })}
      >
        <div class="fields">
          <Choice
            label="Cluster"
            choices={active.map((id) => [id, nameCluster(id)])}
            whyNot="is not active"
            {...clusterField}
          />
          <TextField label="User" required suggestions={names ?? []} {...name} />
          <TextField label="Password" required type="password" {...password} />
        </div>
      </ActionForm>
    </Panel>
  );
}

const NoActiveCluster = () => (
  <div class="panel">
    <Empty
      title="No cluster is active"
      action={<a href={link('initialization')}>Initialize a cluster</a>}
    >
      HSM users and their keys exist only in an active cluster.
    </Empty>
  </div>
);
