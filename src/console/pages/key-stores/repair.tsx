import {
  adviseOn,
  findKmsUserChange,
  needsNewCluster,
  type KeyStoreSummary,
} from '../../../protocol/keyspan/key-stores.js';
import { changeHsm } from '../cluster/cluster-actions.js';
import { ActionForm } from '../components/action-button.js';
import { TextField, useField } from '../components/fields.js';
import { Notice } from '../components/layout.js';
import { inOrder, type Action } from '../state/actions.js';
import { clusters } from '../state/live.js';
import {
  changeKmsUser,
  connect,
  disconnect,
  setStoreCluster,
  setStorePassword,
} from './store-actions.js';

/** A failed store has to be disconnected before it can be changed or connected again. */
export function Repair({ store, error }: { store: KeyStoreSummary; error: string }) {
  const [admin, kmsuser, replacement] = [useField(), useField(), useField()];
  const verb = findKmsUserChange(error);
  const reconnect = (...changes: Action[]): Action =>
    inOrder(disconnect(store), ...changes, connect(store));
  const down = clusters.value.find(({ id }) => id === store.cluster)?.hsms ?? [];
  const isStartable =
    error === 'INSUFFICIENT_CLOUDHSM_HSMS' &&
    down.length > 0 &&
    down.every(({ state }) => /^(KILLED|STOPPED|PAUSED)$/.test(state));
  const passwords = { admin: admin.value, kmsuser: kmsuser.value };
  return (
    <>
      <Notice tone="bad">
        <strong>{error}</strong> {adviseOn(error)}
      </Notice>
      {verb ? (
        // the user comes first: if the admin's password is wrong, the store still shows its error
        <ActionForm
          submit="Repair and reconnect"
          action={inOrder(
            changeKmsUser(verb, store.cluster ?? '', passwords),
            reconnect(setStorePassword(store, kmsuser.value)),
          )}
        >
          <div class="fields">
            <TextField label="Password of the admin" type="password" required {...admin} />
            <TextField label="New password of kmsuser" type="password" required {...kmsuser} />
          </div>
        </ActionForm>
      ) : needsNewCluster(error) ? (
        <ActionForm
          submit="Repair and reconnect"
          action={reconnect(setStoreCluster(store, replacement.value.trim()))}
        >
          <TextField
            label="Id of the new cluster"
            required
            suggestions={clusters.value.map(({ id }) => id)}
            {...replacement}
          />
        </ActionForm>
      ) : isStartable ? (
        <ActionForm
          submit="Start the HSMs"
          action={inOrder(...down.map(({ id }) => changeHsm('start', id)))}
        />
      ) : (
        <ActionForm submit="Reconnect" action={reconnect()} />
      )}
    </>
  );
}
