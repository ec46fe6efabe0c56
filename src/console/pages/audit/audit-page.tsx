import { useState } from 'preact/hooks';
import { sortRows } from '../../../core/text/list-order.js';
import { CopyButton } from '../components/command.js';
import { HsmName } from '../components/hsm-name.js';
import { CodeBlock, Empty, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { LiveMark } from '../components/live-mark.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatDate, formatTime, plural } from '../state/format.js';
import { readOrder } from '../state/list-view.js';
import { link } from '../state/route.js';
import { countSkipped, useAuditFeed, type FeedRow } from './audit-feed.js';
import { Filters, readSearch } from './filters.js';

export function AuditPage() {
  const [isPaused, setPaused] = useState(false);
  const [feed, searchAgain] = useAuditFeed(readSearch(), isPaused);
  const { rows, hasOlder, isSampling, error } = feed;
  const skipped = countSkipped(feed);
  const sampling = isSampling
    ? 'Sampling: records arrive too fast to show all'
    : skipped > 0 && 'Records are missing';
  const resume = (): void => {
    setPaused(false);
    searchAgain();
  };
  return (
    <Page
      title="Audit log"
      badge={<LiveMark isPaused={isPaused} sampling={sampling} hasFailed={error !== undefined} />}
      summary={
        <>
          Every request and event, newest first. <code>keyspan audit tail -f</code> follows the same
          log. Failed PKCS #11 calls are in{' '}
          <a href={link('trace', { view: 'refusals' })}>the trace</a>.
        </>
      }
      actions={
        <button type="button" onClick={isPaused ? resume : () => setPaused(true)}>
          {isPaused ? 'Resume' : 'Pause'}
        </button>
      }
    >
      <Filters />
      <ErrorNotice error={error} />
      {skipped > 0 && (
        <Notice tone="warn">
          <div class="row">
            The list has skipped {plural(skipped, 'record')}, so matches may be missing.
            <button type="button" onClick={searchAgain}>
              Search again
            </button>
          </div>
        </Notice>
      )}
      {rows && <Records rows={rows} hasOlder={hasOlder} onOpen={() => setPaused(true)} />}
    </Page>
  );
}

interface RecordsProps {
  readonly rows: readonly FeedRow[];
  readonly hasOlder: boolean | undefined;
  readonly onOpen: () => void;
}

function Records({ rows, hasOlder, onOpen }: RecordsProps) {
  const [opened, setOpened] = useState<number>();
  const toggle = ({ sequence }: FeedRow): void => {
    // new records would push the opened one out of sight
    if (opened !== sequence) onOpen();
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
  const count = plural(rows.length, 'record');
  return (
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
          The name of an action or a caller must be whole. Matching records appear here as they are
          written.
        </Empty>
      )}
    </Panel>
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
    value: ({ error, fault, awsWouldRefuse }) => error ?? fault?.effect ?? awsWouldRefuse,
    cell: (row) => <Result row={row} />,
  },
  {
    title: 'HSM',
    class: 'wide',
    value: ({ hsm }) => hsm,
    cell: ({ hsm }) => hsm && <HsmName id={hsm} />,
  },
];

function Result({ row: { error, fault, awsWouldRefuse } }: { row: FeedRow }) {
  if (error) return <Mark tone="bad">{error}</Mark>;
  if (fault?.failsCall) return <Mark tone="bad">Failed by a fault</Mark>;
  if (fault) return <Mark tone="warn">Hit by a fault</Mark>;
  return awsWouldRefuse ? <Mark tone="warn">AWS would refuse</Mark> : <span class="muted">OK</span>;
}

function RecordDetails({ row }: { row: FeedRow }) {
  const { record, reason, explanation, fault, awsWouldRefuse } = row;
  const text = JSON.stringify(record, null, 2);
  return (
    <div class="stack">
      {reason && (
        <Notice tone="bad">
          {reason} {explanation && <a href={explanation}>Explain and fix it</a>}
        </Notice>
      )}
      {fault && <Notice tone="warn">{`Injected by ${fault.origin}: ${fault.effect}.`}</Notice>}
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
