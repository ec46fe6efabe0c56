import { printableName } from '../../../core/text/printable-text.js';
import type { ConsoleRequest } from '../../../protocol/console/api.js';
import type { ObjectSummary } from '../../../protocol/console/object-views.js';
import { Choice, TextField } from '../components/fields.js';
import { KeyName } from '../components/key-name.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { FilterField } from '../components/list.js';
import { NotFound } from '../components/not-found.js';
import { findNext, PAGE_ROWS, Pager, usePaging } from '../components/pager.js';
import { Table, type Column } from '../components/table.js';
import { formatDateTime, plural } from '../state/format.js';
import { readOrder } from '../state/list-view.js';
import { useQuery } from '../state/query.js';
import { link, params, setParams } from '../state/route.js';
import { KeyChain } from './key-chain.js';

export function ObjectsPage() {
  const { bucket, object } = params.value;
  return bucket && object ? <KeyChain bucket={bucket} name={object} /> : <Buckets />;
}

function Buckets() {
  const { data, error } = useQuery('BucketList', {});
  const { bucket: wanted, prefix = '' } = params.value;
  if (wanted && data && !data.buckets.includes(wanted)) {
    return (
      <NotFound noun="bucket" name={wanted} list={<a href={link('objects')}>All buckets</a>} />
    );
  }
  const bucket = wanted || data?.buckets[0];
  return (
    <Page title="S3 objects" summary="Choose an object to see the chain of keys that protects it.">
      <ErrorNotice error={error} />
      {data && bucket === undefined && (
        <Panel title="Objects" flush>
          <Empty title="No buckets yet">
            Create one with <code>keyspan aws s3 mb s3://letters</code>, and it appears here.
          </Empty>
        </Panel>
      )}
      {data && bucket !== undefined && (
        <>
          <div class="toolbar">
            <Choice
              label="Bucket"
              choices={data.buckets}
              value={bucket}
              onInput={(name) => setParams({ bucket: name })}
            />
            <TextField
              label="Prefix"
              type="search"
              placeholder="The beginning of a name"
              value={prefix}
              onInput={(text) => setParams({ prefix: text })}
            />
          </div>
          <ObjectList key={bucket} bucket={bucket} prefix={prefix} />
        </>
      )}
    </Page>
  );
}

type Field = ConsoleRequest<'ObjectList'>['order']['by'];

const listColumns = (bucket: string): readonly (Column<ObjectSummary> & { field: Field })[] => [
  {
    title: 'Object',
    field: 'name',
    class: 'fill',
    cell: ({ key }) => <a href={link('objects', { bucket, object: key })}>{printableName(key)}</a>,
  },
  { title: 'Encryption', field: 'encryption', cell: ({ encryption }) => encryption },
  {
    title: 'KMS key',
    field: 'kmsKey',
    class: 'wide',
    cell: ({ keyArn, keyAliases }) => keyArn && <KeyName arn={keyArn} aliases={keyAliases} />,
  },
  { title: 'Size', field: 'size', class: 'wide end', cell: ({ size }) => plural(size, 'byte') },
  {
    title: 'Written (UTC)',
    field: 'written',
    class: 'wide muted end',
    cell: (one) => formatDateTime(one.modifiedMs),
  },
];

function ObjectList({ bucket, prefix }: { bucket: string; prefix: string }) {
  const { filter = '' } = params.value;
  const columns = listColumns(bucket);
  const order = readOrder('sort', columns, '-Written (UTC)');
  // a sorted list is paged by counting rows, and one that is too long by name
  const [counted, named] = [
    usePaging(prefix, filter, order.title, order.isDescending),
    usePaging(prefix),
  ];
  const skip = Number(counted.after ?? 0);
  const { data, error } = useQuery('ObjectList', {
    bucket,
    prefix,
    filter,
    order: { by: order.column?.field ?? 'written', descending: order.isDescending, skip },
    after: named.after,
    limit: PAGE_ROWS,
  });
  if (!data) return <ErrorNotice error={error} />;
  const { objects, total } = data;
  const aside =
    total === undefined ? (
      'Too many to sort or filter, so they are listed by name. Enter a prefix.'
    ) : (
      <>
        <span role="status">{plural(total, 'object')}</span>
        <FilterField name="filter" label="Filter Objects" placeholder="Name or key" />
      </>
    );
  return (
    <Panel title="Objects" aside={aside} flush>
      {objects.length > 0 ? (
        <Table
          label="Objects"
          columns={columns}
          rows={objects}
          rowKey={({ key }) => key}
          order={total === undefined ? undefined : order}
        />
      ) : (
        <Empty title={prefix || filter ? 'No object matches' : 'This bucket has no objects'}>
          Upload one with any S3 client, and it appears here.
        </Empty>
      )}
      {total === undefined ? (
        <Pager paging={named} rows={objects.length} next={data.next} />
      ) : (
        <Pager paging={counted} rows={objects.length} next={findNext(skip, total)} />
      )}
    </Panel>
  );
}
