import type { LiveCluster, SampledRequest, StateChange } from '../../../protocol/console/frames.js';
import { HsmName } from '../components/hsm-name.js';
import { Empty, Panel } from '../components/layout.js';
import { Mark, Status } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatMs, formatTime } from '../state/format.js';

const CHANGES_MAX = 3;
const REQUESTS_MAX = 5;

/** A screen reader announces each new state. */
export const RecentChanges = ({ changes }: { changes: readonly StateChange[] }) => (
  <Panel title="State changes" aside="UTC" flush>
    {changes.length === 0 && <p class="panel-body muted">None since the console was opened.</p>}
    <ol class="changes" aria-live="polite">
      {changes.slice(0, CHANGES_MAX).map(({ atMs, hsm, state }) => (
        <li key={`${atMs} ${hsm} ${state}`}>
          <span class="muted">{formatTime(atMs)}</span> <HsmName id={hsm} />{' '}
          <Status state={state} />
        </li>
      ))}
    </ol>
  </Panel>
);

const COLUMNS: readonly Column<SampledRequest>[] = [
  {
    title: 'Action',
    cell: ({ action, code }) => (code ? <Mark tone="bad">{action}</Mark> : action),
  },
  {
    title: 'Served by',
    class: 'fill',
    cell: ({ attempts: [first], hsm = first?.hsm }) => (hsm ? <HsmName id={hsm} /> : '–'),
  },
  {
    title: 'Time',
    class: 'end',
    cell: ({ durationMs }) => (durationMs === undefined ? '–' : formatMs(durationMs)),
  },
];

export const RecentRequests = ({ cluster: { requests, isOwn } }: { cluster: LiveCluster }) => (
  <Panel title="Requests" aside="A sample, newest first" flush>
    {requests.length === 0 ? (
      <Empty title="No requests yet">
        Run your application{isOwn && ', or switch on Generate load'}.
      </Empty>
    ) : (
      <Table
        label="Sampled requests"
        columns={COLUMNS}
        rows={requests.slice(0, REQUESTS_MAX)}
        rowKey={({ id, action }) => id + action}
        below={({ code }) => code && <span class="request-error">{code}</span>}
      />
    )}
  </Panel>
);
