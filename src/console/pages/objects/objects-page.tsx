import type { ObjectSummary } from '../../../protocol/keyspan/object-views.js';
import { Choice, TextField } from '../components/fields.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { PAGE_ROWS, Pager, usePaging } from '../components/pager.js';
import { Table, type Column } from '../components/table.js';
import { formatDateTime, plural, shortenArn } from '../state/format.js';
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
  const bucket = data?.buckets.find((name) => name === wanted) ?? data?.buckets[0];
  return (
    <Page title="S3 objects" summary="Choose an object to see the chain of keys that protects it.">
      <ErrorNotice error={error} />
      {data && bucket === undefined && (
        <Panel title="Objects" flush>
          <Empty title="No buckets yet">
            Create one with <code>aws s3 mb s3://letters</code>, and it appears here.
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

const listColumns = (bucket: string): readonly Column<ObjectSummary>[] => [
  {
    title: 'Object',
    class: 'fill',
    cell: ({ key }) => <a href={link('objects', { bucket, object: key })}>{key}</a>,
  },
  { title: 'Encryption', cell: ({ encryption }) => encryption },
  {
    title: 'KMS key',
    class: 'wide mono',
    cell: ({ keyArn: key }) =>
      key && <a href={link('keys', { key })}>{shortenArn(key).slice(0, 17)}…</a>,
  },
  { title: 'Size', class: 'wide end', cell: ({ size }) => plural(size, 'byte') },
  {
    title: 'Written (UTC)',
    class: 'wide muted end',
    cell: (one) => formatDateTime(one.modifiedMs),
  },
];

function ObjectList({ bucket, prefix }: { bucket: string; prefix: string }) {
  const paging = usePaging(prefix);
  const query = { bucket, prefix, after: paging.after, limit: PAGE_ROWS };
  const { data, error } = useQuery('ObjectList', query);
  if (!data) return <ErrorNotice error={error} />;
  const { objects, next } = data;
  return (
    <Panel title="Objects" aside="Latest versions, by name" flush>
      {objects.length > 0 ? (
        <Table
          label="Objects"
          columns={listColumns(bucket)}
          rows={objects}
          rowKey={({ key }) => key}
        />
      ) : (
        <Empty title={prefix ? 'No object has this prefix' : 'This bucket has no objects'}>
          Upload one with any S3 client, and it appears here.
        </Empty>
      )}
      <Pager paging={paging} rows={objects.length} next={next} />
    </Panel>
  );
}
