import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import type { ConsoleRequest } from '../../../protocol/console/api.js';
import type { KeySummary, KeyTrouble } from '../../../protocol/keyspan/key-actions.js';
import { KeyName } from '../components/key-name.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { FilterField } from '../components/list.js';
import { findNext, PAGE_ROWS, Pager, usePaging } from '../components/pager.js';
import { Table, type Column } from '../components/table.js';
import { formatDate, plural } from '../state/format.js';
import { readOrder } from '../state/list-view.js';
import { frame, installation } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params } from '../state/route.js';
import { CreateKey } from './create-key.js';
import { ListedKeyState, useProxyTroubles } from './key-health.js';
import { KeyTroubles } from '../components/key-troubles.js';

type Field = NonNullable<ConsoleRequest<'KeyList'>['order']>['by'];

type KeyColumn = Column<KeySummary> & { field?: Field };

const listColumns = (ofProxies: readonly KeyTrouble[] = []): KeyColumn[] => [
  { title: 'Key', field: 'name', cell: (key) => <KeyName {...key} /> },
  {
    title: 'State',
    field: 'state',
    cell: (key) => <ListedKeyState row={key} ofProxies={ofProxies} />,
  },
  { title: 'Spec', field: 'spec', class: 'wide mono', cell: ({ spec }) => spec },
  { title: 'Key store', class: 'wide', cell: (key) => <KeyStoreName {...key} /> },
  {
    title: 'Description',
    field: 'description',
    class: 'wide fill',
    cell: (key) => key.description,
  },
  {
    title: 'Id',
    class: 'widest mono muted',
    cell: ({ id }) => <span title={id}>{id.slice(0, 13)}…</span>,
  },
  {
    title: 'Region',
    field: 'region',
    class: 'wide muted',
    cell: ({ account, region }) =>
      account === installation.value?.account ? region : `${region} of ${account}`,
  },
  {
    title: 'Created',
    field: 'created',
    class: 'wide muted end',
    cell: (key) => formatDate(key.created),
  },
];

const EXTERNAL_KEY: KeyColumn = {
  title: 'External key',
  class: 'mono',
  cell: (key) => key.externalKey,
};

/** All keys of a store have the same spec and region. */
function listStoreColumns(all: readonly KeyColumn[], keys: readonly KeySummary[]): KeyColumn[] {
  const own = all.filter(({ title }) => !['Spec', 'Key store', 'Region'].includes(title));
  return keys[0]?.externalKey ? own.toSpliced(2, 0, EXTERNAL_KEY) : own;
}

const KeyStoreName = ({ keyStore, keyStoreName }: KeySummary) =>
  keyStore ? (
    <a href={link('key-stores', { id: keyStore })}>{printableName(keyStoreName ?? keyStore)}</a>
  ) : (
    <>–</>
  );

/** A component of its own, because it is drawn for every frame. */
const LiveTroubles = () => <KeyTroubles troubles={frame.value?.keyTroubles} />;

export function KeyList({ tabs }: { tabs: ComponentChildren }) {
  const [isCreating, setCreating] = useState(false);
  const create = (
    <button
      type="button"
      class={isCreating ? undefined : 'primary'}
      aria-expanded={isCreating}
      onClick={() => setCreating(!isCreating)}
    >
      New key
    </button>
  );
  return (
    <Page
      title="Keys"
      summary="The keys of all accounts and regions, whatever their policies allow."
      actions={create}
    >
      {tabs}
      <LiveTroubles />
      {isCreating && <CreateKey />}
      <KmsKeys title="KMS keys">
        <Empty title="No keys yet">
          Choose New key, or create one with any AWS client. It appears here at once.
        </Empty>
      </KmsKeys>
    </Page>
  );
}

/**
 * A panel of keys, which the daemon searches, sorts and pages.
 * @param props.keyStore the id of a custom key store, to list only its keys
 * @param props.children shown if there are no keys
 */
export function KmsKeys(props: { title: string; keyStore?: string; children: ComponentChildren }) {
  const { title, keyStore } = props;
  const { search = '' } = params.value;
  const order = readOrder('sort', listColumns(), '-Created');
  const paging = usePaging(search, order.title, order.isDescending);
  const skip = Number(paging.after ?? 0);
  const { data, error } = useQuery('KeyList', {
    search: search.trim(),
    keyStore,
    order: { by: order.column?.field ?? 'created', descending: order.isDescending, skip },
    limit: PAGE_ROWS,
  });
  const columns = listColumns(useProxyTroubles(data?.keys ?? []));
  const aside = (
    <>
      <span role="status">{data && plural(data.total, 'key')}</span>
      <FilterField name="search" label="Search" placeholder="Id, alias or description" />
    </>
  );
  return (
    <>
      <ErrorNotice error={error} />
      <Panel title={title} aside={aside} flush>
        {data && data.total > 0 && (
          <Table
            label={title}
            columns={keyStore === undefined ? columns : listStoreColumns(columns, data.keys)}
            rows={data.keys}
            rowKey={({ arn }) => arn}
            order={order}
          />
        )}
        {data?.total === 0 &&
          (search ? (
            <Empty title="No key matches">
              The search covers ids, aliases, ARNs and descriptions.
            </Empty>
          ) : (
            props.children
          ))}
        {data && (
          <Pager paging={paging} rows={data.keys.length} next={findNext(skip, data.total)} />
        )}
      </Panel>
    </>
  );
}
