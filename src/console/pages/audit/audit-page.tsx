import { useState } from 'preact/hooks';
import { sortRows } from '../../../core/text/list-order.js';
import { CopyButton } from '../components/command.js';
import { Checkbox, TextField } from '../components/fields.js';
import { HsmName } from '../components/hsm-name.js';
import { CodeBlock, Empty, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatDate, formatTime, plural } from '../state/format.js';
import { readOrder } from '../state/list-view.js';
import { link, params, setParams } from '../state/route.js';
import { useAuditFeed, type FeedRow } from './audit-feed.js';

export function AuditPage() {
  const { text = '', errors, load } = params.value;
  const [isPaused, setPaused] = useState(false);
  const [opened, setOpened] = useState<number>();
  const search = { text, errorsOnly: Boolean(errors), withoutLoad: !load };
  const { rows, hasOlder, isSampling, error } = useAuditFeed(search, isPaused);
  const toggle = ({ sequence }: FeedRow): void => {
    // new records would push the opened one out of sight
    if (opened !== sequence) setPaused(true);
    setOpened(opened === sequence ? undefined : sequence);
  };
  const columns = listColumns(opened, toggle);
  const order = readOrder('sort', columns, '-Time (UTC)');
  const isNewestFirst = order.column === columns[0] && order.isDescending;
  const below = (row: FeedRow) =>
    row.sequence === opened ? (
      <RecordDetails row={row} />
    ) : (
      isNewestFirst &&
      Boolean(row.gap) && <span class="muted">{plural(row.gap ?? 0, 'record')} skipped here</span>
    );
  const count = plural(rows?.length ?? 0, 'record');
  return (
    <Page
      title="Audit log"
      badge={<FeedState isPaused={isPaused} isSampling={isSampling ?? false} />}
      summary={
        <>
          Every request and event, newest first. <code>keyspan audit tail -f</code> follows the same
          log. Failed PKCS #11 calls are in{' '}
          <a href={link('trace', { view: 'refusals' })}>the trace</a>.
        </>
      }
      actions={
        <button type="button" onClick={() => setPaused(!isPaused)}>
          {isPaused ? 'Resume' : 'Pause'}
        </button>
      }
    >
      <Filters />
      <ErrorNotice error={error} />
      {rows && (
        <Panel
          title="Records"
          aside={hasOlder ? `${count}, from the newest part of the log` : count}
          flush
        >
          {rows.length > 0 ? (
            <Table
              label="Audit records"
              columns={columns}
              order={order}
              rows={sortRows(rows, (row) => order.column?.value?.(row), order.isDescending)}
              rowKey={({ sequence }) => String(sequence)}
              below={below}
            />
          ) : (
            <Empty title="No record matches">
              Matching records appear here as they are written.
            </Empty>
          )}
        </Panel>
      )}
    </Page>
  );
}

function FeedState({ isPaused, isSampling }: { isPaused: boolean; isSampling: boolean }) {
  if (isPaused) return <Mark tone="paused">Paused</Mark>;
  if (isSampling) return <Mark tone="warn">Sampling: records arrive too fast to show all</Mark>;
  return <Mark tone="ok">Live</Mark>;
}

function Filters() {
  const { text = '', errors, load } = params.value;
  return (
    <div class="toolbar">
      <TextField
        label="Filter"
        type="search"
        placeholder="Words of a record: action, caller, key or alias, HSM"
        value={text}
        onInput={(value) => setParams({ text: value })}
      />
      <Checkbox
        label="Only errors and denials"
        checked={Boolean(errors)}
        onChange={(on) => setParams({ errors: on ? 'only' : '' })}
      />
      <Checkbox
        label="Include generated load"
        checked={Boolean(load)}
        onChange={(on) => setParams({ load: on ? 'shown' : '' })}
      />
    </div>
  );
}

const listColumns = (
  opened: number | undefined,
  toggle: (row: FeedRow) => void,
): Column<FeedRow>[] => [
  {
    title: 'Time (UTC)',
    value: ({ sequence }) => sequence,
    cell: (row) => (
      <button
        type="button"
        class="disclosure"
        aria-expanded={row.sequence === opened}
        onClick={() => toggle(row)}
      >
        <span class="wide">{formatDate(row.time)}</span> {formatTime(row.time)}
        <span class="unseen"> {row.action}</span>
      </button>
    ),
  },
  {
    title: 'Caller',
    class: 'audit-caller wide',
    value: ({ caller }) => caller,
    cell: ({ caller }) => caller,
  },
  {
    title: 'Action',
    class: 'audit-action',
    value: ({ action }) => action,
    cell: ({ action }) => action,
  },
  {
    title: 'Resource',
    class: 'fill mono muted wide',
    value: ({ resource }) => resource,
    cell: ({ resource }) => resource,
  },
  {
    title: 'Result',
    class: 'audit-result',
    value: ({ error, awsWouldRefuse }) => error ?? awsWouldRefuse,
    cell: (row) => <Result row={row} />,
  },
  {
    title: 'HSM',
    class: 'wide',
    value: ({ hsm }) => hsm,
    cell: ({ hsm }) => hsm && <HsmName id={hsm} />,
  },
];

function Result({ row: { error, awsWouldRefuse } }: { row: FeedRow }) {
  if (error) return <Mark tone="bad">{error}</Mark>;
  return awsWouldRefuse ? <Mark tone="warn">AWS would refuse</Mark> : <span class="muted">OK</span>;
}

function RecordDetails({ row }: { row: FeedRow }) {
  const { record, reason, explanation, awsWouldRefuse } = row;
  const text = JSON.stringify(record, null, 2);
  return (
    <div class="stack">
      {reason && (
        <Notice tone="bad">
          {reason} {explanation && <a href={explanation}>Explain and fix it</a>}
        </Notice>
      )}
      {awsWouldRefuse && (
        <Notice tone="warn">AWS would refuse this request, because {awsWouldRefuse}.</Notice>
      )}
      <CodeBlock label="The whole record" text={text} />
      <div>
        <CopyButton text={text} what="the record" isNamed />
      </div>
    </div>
  );
}
