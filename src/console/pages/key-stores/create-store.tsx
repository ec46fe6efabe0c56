import type { ComponentChildren } from 'preact';
import type { KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { ActionForm } from '../components/action-button.js';
import { Choice, TextField, useChoice, useField } from '../components/fields.js';
import { Empty, Panel } from '../components/layout.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters, frame, type Cluster } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { AdminHint } from '../users/admin-hint.js';
import { NewPasswordField } from '../users/new-password-field.js';
import { useProxyFields } from './proxy-fields.js';
import { createExternalStore, createStoreOnCluster } from './store-actions.js';

const KINDS = [
  ['cloudhsm', 'CloudHSM: your own cluster'],
  ['external', 'External: an XKS proxy'],
] as const;

interface FormProps {
  readonly name: string;
  readonly nameField: ComponentChildren;
  readonly onDone: (created: { readonly id: string }) => void;
}

export function CreateStore(props: {
  stores: readonly KeyStoreSummary[];
  onDone: FormProps['onDone'];
}) {
  const [kind, name] = [useField('cloudhsm'), useField('my-store')];
  const free = clusters.value.filter(
    ({ id, isForKms, state }) =>
      !isForKms && state === 'ACTIVE' && props.stores.every(({ cluster }) => cluster !== id),
  );
  const nameField = <TextField label="Name" required {...name} />;
  const form = { name: name.value.trim(), nameField, onDone: props.onDone };
  return (
    <Panel title="New key store" aside="You connect it in the next step">
      <div class="toolbar">
        <Choice label="Kind" choices={KINDS} {...kind} />
      </div>
      {kind.value === 'external' ? (
        <ExternalForm {...form} />
      ) : (
        <CloudHsmForm {...form} free={free} />
      )}
    </Panel>
  );
}

/** @param props.free the active clusters that have no key store yet */
function CloudHsmForm({ name, nameField, onDone, free }: FormProps & { free: readonly Cluster[] }) {
  const chosen = useChoice(free[0]?.id);
  const [admin, kmsuser] = [useField(), useField()];
  const cluster = free.find(({ id }) => id === chosen.value);
  const { data } = useQuery('UserReport', cluster && { cluster: cluster.id });
  if (free.length === 0) return <NoFreeCluster />;
  const choices = free.map(({ id }) => [id, nameCluster(id)] as const);
  const clusterField = <Choice label="Cluster" choices={choices} {...chosen} />;
  if (!cluster) return clusterField;
  const needsUser = !data?.users?.some(({ username }) => username === 'kmsuser');
  const passwords = { admin: needsUser ? admin.value : undefined, kmsuser: kmsuser.value };
  return (
    <ActionForm
      submit="Create the key store"
      action={createStoreOnCluster(cluster, name, passwords)}
      blocked={findObstacle(cluster)}
      onDone={onDone}
    >
      <div class="fields">
        {nameField}
        {clusterField}
        {needsUser && (
          <TextField label="Password of the admin" type="password" required {...admin} />
        )}
        <NewPasswordField label="Password of kmsuser" isExisting={!needsUser} {...kmsuser} />
      </div>
      {needsUser && <p class="muted">This also creates kmsuser, the user that KMS logs in as.</p>}
      {needsUser && <AdminHint cluster={cluster.id} />}
    </ActionForm>
  );
}

/** KMS would refuse these too, but only once the form has been filled in. */
function findObstacle({ hsms, mtlsEnforced }: Cluster): string | false {
  if (mtlsEnforced) return 'The cluster enforces mutual TLS, which KMS does not support.';
  const zones = new Set(hsms.filter(({ state }) => state === 'ACTIVE').map(({ az }) => az));
  return (
    zones.size < 2 && 'The cluster needs active HSMs in two zones. Add one on the Cluster page.'
  );
}

const NoFreeCluster = () => (
  <Empty
    title="No cluster is available"
    action={<a href={link('initialization')}>Initialize a cluster</a>}
  >
    Each CloudHSM key store needs an active cluster of your own, with HSMs in two zones.{' '}
    <code>keyspan key-store create NAME</code> creates both at once.
  </Empty>
);

function ExternalForm({ name, nameField, onDone }: FormProps) {
  const { proxy, fields } = useProxyFields(`${frame.peek()?.xksProxy ?? ''}/kms/xks/v1`, {
    needsCredential: true,
    first: nameField,
  });
  return (
    <ActionForm
      submit="Create the key store"
      action={createExternalStore(name, proxy)}
      onDone={onDone}
    >
      {fields}
      <p class="muted">
        For Keyspan's own proxy, run <code>keyspan restart --xks-port PORT</code>, and get a file
        with <code>keyspan xks credential create -o xks.json</code>.
      </p>
    </ActionForm>
  );
}
