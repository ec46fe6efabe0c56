import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { KeySummary } from '../../../protocol/keyspan/key-actions.js';
import { TextField } from '../components/fields.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { PAGE_ROWS, Pager, usePaging } from '../components/pager.js';
import { Status } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatDate, plural } from '../state/format.js';
import { installation } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link, params, setParams } from '../state/route.js';
import { CreateKey } from './create-key.js';

const COLUMNS: readonly Column<KeySummary>[] = [
  {
    title: 'Key',
    cell: ({ arn, id, aliases: [alias, ...more] }) => (
      <a href={link('keys', { key: arn })} class={alias ? undefined : 'mono'}>
        {alias ?? id} {more.length > 0 && <span class="muted">+{more.length}</span>}
      </a>
    ),
  },
  { title: 'State', cell: ({ state }) => <Status state={state} /> },
  { title: 'Spec', class: 'wide mono', cell: ({ spec }) => spec },
  { title: 'Description', class: 'wide fill', cell: ({ description }) => description },
  {
    title: 'Id',
    class: 'wide mono muted',
    cell: ({ id }) => <span title={id}>{id.slice(0, 13)}…</span>,
  },
  {
    title: 'Region',
    class: 'wide muted',
    cell: ({ account, region }) =>
      account === installation.value?.account ? region : `${region} of ${account}`,
  },
  { title: 'Created', class: 'wide muted end', cell: ({ created }) => formatDate(created) },
];

export function KeyList({ tabs }: { tabs: ComponentChildren }) {
  const { search = '' } = params.value;
  const [isCreating, setCreating] = useState(false);
  const paging = usePaging(search);
  const { data, error } = useQuery('KeyList', {
    search: search.trim(),
    after: paging.after,
    limit: PAGE_ROWS,
  });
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
      {isCreating && <CreateKey />}
      <div class="toolbar">
        <TextField
          label="Search"
          type="search"
          placeholder="Id, alias, ARN or description"
          value={search}
          onInput={(text) => setParams({ search: text })}
        />
      </div>
      <ErrorNotice error={error} />
      {data && (
        <Panel
          title="KMS keys"
          aside={<span role="status">{plural(data.total, 'key')}</span>}
          flush
        >
          {data.total > 0 ? (
            <Table label="KMS keys" columns={COLUMNS} rows={data.keys} rowKey={({ arn }) => arn} />
          ) : search ? (
            <Empty title="No key matches">
              The search covers ids, aliases, ARNs and descriptions.
            </Empty>
          ) : (
            <Empty title="No keys yet">
              Choose New key, or create one with any AWS client. It appears here at once.
            </Empty>
          )}
          <Pager paging={paging} rows={data.keys.length} next={data.next} />
        </Panel>
      )}
    </Page>
  );
}
