import type { KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { ActionButton } from '../components/action-button.js';
import { Details, Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { Status } from '../components/status.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { CreateStore } from './create-store.js';
import { Repair } from './repair.js';
import { connect, disconnect } from './store-actions.js';

export function KeyStoresPage() {
  const { data, error } = useQuery('KeyStoreList', {});
  const isFree = (id: string): boolean =>
    data?.stores.every(({ cluster }) => cluster !== id) ?? false;
  const free = clusters.value.filter(
    ({ id, isOwn, state }) => !isOwn && state === 'ACTIVE' && isFree(id),
  );
  return (
    <Page
      title="Key stores"
      summary="A custom key store makes KMS keep key material in your own cluster or key manager."
    >
      <ErrorNotice error={error} />
      {data?.stores.map((store) => (
        <KeyStore key={store.id} store={store} />
      ))}
      <CreateStore clusters={free} />
      {data?.stores.length === 0 && free.length === 0 && (
        <div class="panel">
          <Empty
            title="No custom key stores"
            action={<a href={link('initialization')}>Initialize a cluster</a>}
          >
            A key store needs an active cluster of your own, with HSMs in two zones. Once you have
            one, you can create the store here. External key stores also appear on this page.
          </Empty>
        </div>
      )}
    </Page>
  );
}

function KeyStore({ store }: { store: KeyStoreSummary }) {
  const { id, name, state, cluster, proxy, account, region } = store;
  const hsms = clusters.value.find((one) => one.id === cluster)?.hsms;
  const [verb, action] =
    state === 'DISCONNECTED' ? ['Connect', connect(store)] : ['Disconnect', disconnect(store)];
  const controls = (
    <>
      <span role="status">
        <Status state={state} />
      </span>
      <ActionButton action={action} label={`${verb} ${name}`}>
        {verb}
      </ActionButton>
    </>
  );
  return (
    <Panel title={name} aside={controls}>
      <Details
        items={[
          ['Id', <code>{id}</code>],
          ['Location', `${region}, account ${account}`],
          [
            'Cluster',
            cluster &&
              (hsms ? (
                <a href={link('cluster', { id: cluster })}>{cluster}</a>
              ) : (
                `${cluster}, which no longer exists`
              )),
          ],
          [
            'Active HSMs',
            hsms && `${hsms.filter((hsm) => hsm.state === 'ACTIVE').length} of ${hsms.length}`,
          ],
          ['XKS proxy', proxy && <code>{proxy}</code>],
          ['Keys', state !== 'CONNECTED' && 'Unavailable until the store is connected'],
        ]}
      />
      {store.error && <Repair key={store.error} store={store} error={store.error} />}
    </Panel>
  );
}
