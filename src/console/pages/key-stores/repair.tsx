import { useRef } from 'preact/hooks';
import {
  findCause,
  findKmsUserChange,
  findRepair,
  findTrouble,
  needsNewCluster,
  type KeyStoreSummary,
} from '../../../protocol/keyspan/key-stores.js';
import { changeHsm } from '../cluster/cluster-actions.js';
import { ActionForm } from '../components/action-button.js';
import { Command } from '../components/command.js';
import { Choice, TextField, useChoice, useField } from '../components/fields.js';
import { Notice, Panel } from '../components/layout.js';
import { explainMtls } from '../state/callers.js';
import { nameCluster } from '../state/cluster-name.js';
import { inOrder, type Request } from '../state/actions.js';
import { clusters } from '../state/live.js';
import { link } from '../state/route.js';
import { AdminHint } from '../users/admin-hint.js';
import { ADMIN_PASSWORD, blameAdminPassword } from '../users/user-actions.js';
import { NewPasswordField } from '../users/new-password-field.js';
import { useProxyFields } from './proxy-fields.js';
import {
  changeKmsUser,
  connect,
  disconnectFully,
  ifUpdatable,
  setStoreCluster,
  setStorePassword,
  setStoreProxy,
} from './store-actions.js';

const SUBMIT = 'Repair and reconnect';

/** A failed store has to be disconnected before it can be changed or connected again. */
const reconnect = (store: KeyStoreSummary, ...changes: Request[]): Request =>
  inOrder(
    ...(store.state === 'DISCONNECTED' ? [] : [disconnectFully(store)]),
    ...changes,
    connect(store),
  );

/** A repair begins by disconnecting the store, which forgets its error. So this remembers it. */
export function Repair({ store }: { store: KeyStoreSummary }) {
  const last = useRef<KeyStoreSummary | undefined>(undefined);
  if (store.error) last.current = store;
  if (store.state === 'CONNECTED') last.current = undefined;
  const failed = last.current;
  if (!failed?.error) return null;
  return (
    <Panel title="Repair" aside={!store.error && 'The last connection failed'}>
      <Notice tone="bad">
        <strong>{failed.error}</strong> {findRepair(failed)?.text}
      </Notice>
      <RepairForm key={failed.error} store={store} error={findCause(failed) ?? failed.error} />
    </Panel>
  );
}

function RepairForm({ store, error }: { store: KeyStoreSummary; error: string }) {
  if (store.proxy) return <ChangeProxy store={store} url={store.proxy} />;
  const verb = findKmsUserChange(error);
  if (verb) return <ChangeKmsUser store={store} verb={verb} />;
  if (needsNewCluster(error)) return <ChangeCluster store={store} />;
  const hsms = clusters.value.find(({ id }) => id === store.cluster)?.hsms ?? [];
  const isStartable =
    error === 'INSUFFICIENT_CLOUDHSM_HSMS' &&
    hsms.length > 0 &&
    hsms.every(({ state }) => /^(KILLED|STOPPED|PAUSED)$/.test(state));
  return isStartable ? (
    <ActionForm
      submit="Start the HSMs"
      action={inOrder(...hsms.map(({ id }) => changeHsm('start', id)))}
    />
  ) : (
    <ActionForm submit="Reconnect" action={reconnect(store)} />
  );
}

function ChangeKmsUser(props: { store: KeyStoreSummary; verb: 'create' | 'change-password' }) {
  const { store, verb } = props;
  const [admin, kmsuser] = [useField(), useField()];
  const passwords = { admin: admin.value, kmsuser: kmsuser.value };
  // the user comes first: if the admin's password is wrong, the store still shows its error
  const action = inOrder(
    changeKmsUser(verb, store.cluster ?? '', passwords),
    reconnect(store, setStorePassword(store, kmsuser.value)),
  );
  return (
    <ActionForm
      submit={SUBMIT}
      action={blameAdminPassword(ifUpdatable(store, store.cluster ?? '', action))}
      blocked={explainMtls(store.cluster ?? '')}
    >
      <div class="fields">
        <TextField label={ADMIN_PASSWORD} type="password" required {...admin} />
        <NewPasswordField label="New password of kmsuser" {...kmsuser} />
      </div>
      <AdminHint cluster={store.cluster ?? ''} />
    </ActionForm>
  );
}

function ChangeCluster({ store }: { store: KeyStoreSummary }) {
  const choices = clusters.value
    .filter(({ account, region }) => account === store.account && region === store.region)
    .filter(({ id, isForKms, state }) => !isForKms && state === 'ACTIVE' && id !== store.cluster)
    .map(({ id }) => id);
  const field = useChoice(choices[0]);
  const chosen = field.value;
  const deletion = findTrouble(store, 'cluster-deleted');
  return (
    <>
      {deletion?.advice && <Command text={deletion.commands.join('\n')} />}
      <a href={link('backups', { 'backups.filter': store.cluster })}>
        Restore a backup of {store.cluster}
      </a>
      {choices.length > 0 && (
        <ActionForm
          submit={SUBMIT}
          action={ifUpdatable(store, chosen, reconnect(store, setStoreCluster(store, chosen)))}
        >
          <Choice
            label="New cluster"
            choices={choices.map((id) => [id, nameCluster(id)])}
            {...field}
          />
        </ActionForm>
      )}
    </>
  );
}

function ChangeProxy({ store, url }: { store: KeyStoreSummary; url: string }) {
  const { proxy, fields } = useProxyFields(url, { needsCredential: false });
  const isChanged = proxy.endpoint + proxy.path !== url || proxy.accessKeyId !== '';
  return (
    <ActionForm
      submit={isChanged ? SUBMIT : 'Reconnect'}
      action={isChanged ? reconnect(store, setStoreProxy(store, proxy)) : reconnect(store)}
    >
      {fields}
    </ActionForm>
  );
}
