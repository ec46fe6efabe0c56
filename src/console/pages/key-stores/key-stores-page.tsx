import { useState } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import { diagnoseProxy, type KeyStoreSummary } from '../../../protocol/keyspan/key-stores.js';
import { Empty, ErrorNotice, Page } from '../components/layout.js';
import { List } from '../components/list.js';
import { NewButton } from '../components/new-button.js';
import { NotFound } from '../components/not-found.js';
import { Mark, Status } from '../components/status.js';
import type { Column } from '../components/table.js';
import { nameCluster } from '../state/cluster-name.js';
import { formatRegion } from '../state/callers.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { CreateStore } from './create-store.js';
import { FailedStores } from '../components/failed-stores.js';
import { useExchanges } from '../state/proxy-exchanges.js';
import { Connection, describeKind, StorePage } from './store-page.js';
import { KeyTroubles } from '../components/key-troubles.js';

const COLUMNS: readonly Column<KeyStoreSummary>[] = [
  {
    title: 'Name',
    value: ({ name }) => name,
    cell: ({ id, name }) => <a href={link('key-stores', { id })}>{printableName(name)}</a>,
  },
  { title: 'State', value: ({ state }) => state, cell: (store) => <State store={store} /> },
  { title: 'Kind', class: 'wide', value: describeKind, cell: describeKind },
  {
    title: 'Backed by',
    class: 'wide fill',
    value: ({ cluster, proxy = '' }) => (cluster ? nameCluster(cluster) : proxy),
    cell: ({ cluster, proxy }) => (cluster ? nameCluster(cluster) : proxy),
  },
  { title: 'Region', class: 'wide muted', value: formatRegion, cell: formatRegion },
  {
    title: 'Actions',
    class: 'end',
    cell: (store) => <Connection store={store} class="quiet" />,
  },
];

/** KMS goes on reporting CONNECTED whatever happens to a store's cluster or proxy. */
function State({ store }: { store: KeyStoreSummary }) {
  const { state, cluster, proxy, troubles } = store;
  // keeps the proxy's health up to date
  useExchanges(proxy !== undefined && state === 'CONNECTED' ? store.id : undefined);
  const isProxyDown = diagnoseProxy(store) !== undefined;
  const isShutOut = clusters.value.some(({ id, mtlsEnforced }) => id === cluster && mtlsEnforced);
  return (
    <span class="row">
      <Status state={state} isBroken={isProxyDown || troubles !== undefined} />
      {isProxyDown && <Mark tone="bad">Proxy unavailable</Mark>}
      {isShutOut && <Mark tone="warn">Shut out by mutual TLS</Mark>}
      {troubles && !isShutOut && <Mark tone="bad">Needs repair</Mark>}
    </span>
  );
}

export function KeyStoresPage() {
  const { id } = params.value;
  return id ? <OneStore key={id} id={id} /> : <AllStores />;
}

/** It has a query of its own, because the list's last result lacks a store that is new. */
function OneStore({ id }: { id: string }) {
  const { data, error } = useQuery('KeyStoreList', {});
  if (!data) return <ErrorNotice error={error} />;
  const store = data.stores.find((one) => one.id === id);
  if (store) return <StorePage store={store} />;
  return (
    <NotFound noun="key store" name={id} list={<a href={link('key-stores')}>All key stores</a>} />
  );
}

function AllStores() {
  const [isCreating, setCreating] = useState(false);
  const { data, error } = useQuery('KeyStoreList', {});
  const show = (id: string): void => void (location.hash = link('key-stores', { id }));
  const create = (
    <NewButton isOpen={isCreating} setOpen={setCreating}>
      New key store
    </NewButton>
  );
  return (
    <Page
      title="Key stores"
      summary="A custom key store makes KMS keep key material in your own cluster or key manager."
      actions={create}
    >
      <ErrorNotice error={error} />
      {data && (
        <>
          <FailedStores stores={data.stores} />
          <KeyTroubles
            troubles={data.stores
              .filter(({ error }) => error === undefined)
              .flatMap((store) => store.troubles ?? diagnoseProxy(store) ?? [])}
          />
          {isCreating && <CreateStore stores={data.stores} onDone={({ id }) => show(id)} />}
          <List
            title="Custom key stores"
            noun="key store"
            name="stores"
            sort="Name"
            columns={COLUMNS}
            rows={data.stores}
            rowKey={({ id }) => id}
            searchText={({ id }) => id}
            empty={
              <Empty title="No custom key stores">
                Choose New key store to back one with a cluster of your own, or with an external key
                manager behind an XKS proxy.
              </Empty>
            }
          />
        </>
      )}
    </Page>
  );
}
