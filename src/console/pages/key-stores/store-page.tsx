import { useEffect, useState } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import { diagnoseProxy, type KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { ActionButton } from '../components/action-button.js';
import { Details, Empty, Page, Panel } from '../components/layout.js';
import { NewButton } from '../components/new-button.js';
import { Status } from '../components/status.js';
import { CreateKey } from '../keys/create-key.js';
import { KmsKeys } from '../keys/key-list.js';
import { markFailed } from '../state/actions.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { Credential } from './credential.js';
import { Proxy } from './proxy.js';
import { Repair } from './repair.js';
import { connect, deleteStore, disconnect } from './store-actions.js';
import { Findings } from './findings.js';

export const describeKind = ({ proxy }: KeyStoreSummary): string =>
  proxy ? 'External' : 'CloudHSM';

/** The button turns into its opposite in place, so that it keeps the keyboard's focus. */
export function Connection(props: { store: KeyStoreSummary; class?: 'primary' | 'quiet' }) {
  const { store, ...look } = props;
  // KMS answers at once, and connects afterwards
  useEffect(() => {
    if (store.state === 'FAILED') markFailed(connect(store));
  }, [store]);
  const [verb, action] = store.state.startsWith('DISCONNECT')
    ? ['Connect', connect(store)]
    : ['Disconnect', disconnect(store)];
  return (
    <ActionButton
      {...look}
      action={action}
      label={`${verb} ${store.name}`}
      blocked={store.state === 'DISCONNECTING' && 'The store is still disconnecting.'}
    >
      {verb}
    </ActionButton>
  );
}

export function StorePage({ store }: { store: KeyStoreSummary }) {
  const { id, name, state } = store;
  const [wantsKey, setWantsKey] = useState(false);
  const isCreating = wantsKey && state === 'CONNECTED';
  const actions = (
    <>
      <Connection store={store} {...(state === 'DISCONNECTED' && { class: 'primary' })} />
      <DeleteStore store={store} />
      {state === 'CONNECTED' && (
        <NewButton isOpen={isCreating} setOpen={setWantsKey}>
          New key
        </NewButton>
      )}
    </>
  );
  return (
    <Page
      title={printableName(name)}
      badge={
        <span role="status">
          <Status state={state} isBroken={(store.troubles ?? diagnoseProxy(store)) !== undefined} />
        </span>
      }
      summary={<a href={link('key-stores')}>All key stores</a>}
      actions={actions}
    >
      <Repair key={id} store={store} />
      {/* the repair of a failed store already has its trouble */}
      {store.cluster && <Findings store={store.error ? { ...store, troubles: [] } : store} />}
      {isCreating && <CreateKey store={store} />}
      <Overview store={store} />
      {store.proxy && <Proxy store={store} />}
      {store.proxy && state === 'CONNECTED' && <Credential store={store} url={store.proxy} />}
      <KmsKeys title="Keys" keyStore={id}>
        <Empty title="No keys in this store">
          {state === 'CONNECTED'
            ? 'Choose New key to create one.'
            : 'Keys can be created and used only while the store is connected.'}
        </Empty>
      </KmsKeys>
    </Page>
  );
}

function DeleteStore({ store }: { store: KeyStoreSummary }) {
  const keys = useQuery('KeyList', { keyStore: store.id, limit: 1 }).data?.total ?? 0;
  return (
    <ActionButton
      class="danger"
      action={deleteStore(store)}
      label={`Delete ${store.name}`}
      blocked={
        (keys > 0 && 'The store still has keys. Those that are pending deletion count too.') ||
        (store.state !== 'DISCONNECTED' && 'Disconnect the store first.')
      }
      confirm={[
        `Delete ${store.name}?`,
        `KMS forgets the store. Its ${store.proxy ? 'key manager' : 'cluster'} is not changed.`,
      ]}
      onDone={() => (location.hash = link('key-stores'))}
    >
      Delete
    </ActionButton>
  );
}

function Overview({ store }: { store: KeyStoreSummary }) {
  const { id, cluster: clusterId, account, region } = store;
  const cluster = clusters.value.find((one) => one.id === clusterId);
  const active = cluster?.hsms.filter(({ state }) => state === 'ACTIVE');
  const backing = cluster ? (
    <a href={link('cluster', { id: cluster.id })}>{nameCluster(cluster.id)}</a>
  ) : (
    clusterId && `${clusterId}, which no longer exists`
  );
  return (
    <Panel title="Overview">
      <Details
        items={[
          ['Id', <code>{id}</code>],
          ['Kind', describeKind(store)],
          ['Location', `${region}, account ${account}`],
          ['Cluster', backing],
          ['Active HSMs', cluster && `${active?.length} of ${cluster.hsms.length}`],
          ['Mutual TLS', cluster?.mtlsEnforced && 'Enforced, so KMS cannot use the cluster'],
        ]}
      />
    </Panel>
  );
}
