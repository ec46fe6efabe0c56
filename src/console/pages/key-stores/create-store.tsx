import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { Panel } from '../components/layout.js';
import { inOrder } from '../state/actions.js';
import type { Cluster } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { changeKmsUser, createStore } from './store-actions.js';

/** @param props.clusters the active clusters that have no key store yet */
export function CreateStore({ clusters }: { clusters: readonly Cluster[] }) {
  const [name, chosen, admin, kmsuser] = [useField('my-store'), useField(), useField(), useField()];
  const cluster = clusters.find(({ id }) => id === chosen.value) ?? clusters[0];
  const { data } = useQuery('UserList', cluster && { cluster: cluster.id });
  if (!cluster) return null;
  const needsUser = !data?.users.some(({ username }) => username === 'kmsuser');
  const zones = new Set(cluster.hsms.filter(({ state }) => state === 'ACTIVE').map(({ az }) => az));
  const create = createStore(cluster, name.value, kmsuser.value);
  const passwords = { admin: admin.value, kmsuser: kmsuser.value };
  return (
    <Panel
      title="New key store"
      aside={needsUser && 'This also creates kmsuser, the user that KMS logs in as'}
    >
      <ActionForm
        submit="Create the key store"
        action={
          needsUser ? inOrder(changeKmsUser('create', cluster.id, passwords), create) : create
        }
        blocked={
          zones.size < 2 &&
          'The cluster needs active HSMs in two zones. Add one on the Cluster page.'
        }
      >
        <div class="fields">
          <TextField label="Name" required {...name} />
          <Choice
            label="Cluster"
            choices={clusters.map(({ id }) => id)}
            {...chosen}
            value={cluster.id}
          />
          {needsUser && (
            <TextField label="Password of the admin" type="password" required {...admin} />
          )}
          <TextField label="Password of kmsuser" type="password" required {...kmsuser} />
        </div>
      </ActionForm>
    </Panel>
  );
}
