import { useState } from 'preact/hooks';
import { namesInjection } from '../../../core/faults/fault-text.js';
import { formatFields, type TracedCall } from '../../../protocol/keyspan/pkcs11-trace.js';
import { CopyButton } from '../components/command.js';
import { CodeBlock, Empty } from '../components/layout.js';
import { List } from '../components/list.js';
import { Mark } from '../components/status.js';
import type { Column } from '../components/table.js';
import { plural } from '../state/format.js';
import { link } from '../state/route.js';
import { nameApplication } from '../state/application-name.js';
import type { CallRow } from './trace-feed.js';

interface CallsProps {
  readonly kind: 'call' | 'refusal';
  readonly rows: readonly CallRow[];
  readonly onOpen: () => void;
}

export function Calls({ kind, rows, onOpen }: CallsProps) {
  const [opened, setOpened] = useState<number>();
  const toggle = ({ row }: CallRow): void => {
    if (opened !== row) onOpen();
    setOpened(opened === row ? undefined : row);
  };
  const below = (one: CallRow) =>
    (one.row === opened || one.gap > 0 || (one.reason ?? one.fault) !== undefined) && (
      <Remarks one={one} isOpen={one.row === opened} />
    );
  return (
    <div class="calls">
      <List
        title={kind === 'call' ? 'Calls' : 'Refusals'}
        noun={kind}
        name="calls"
        columns={listColumns(opened, toggle)}
        rows={rows}
        rowKey={({ row }) => String(row)}
        below={below}
        searchText={(one) => `${formatArguments(one)} ${one.reason ?? ''} ${one.hsm ?? ''}`}
        empty={kind === 'call' ? <NoCalls /> : <NoRefusals />}
      />
    </div>
  );
}

const NoCalls = () => (
  <Empty
    title="Waiting for calls"
    action={<a href={link('connect', { client: 'pkcs11-tool' })}>Try it with pkcs11-tool</a>}
  >
    Run your application now. The trace shows no PINs, and only the length of keys and data.
  </Empty>
);

const NoRefusals = () => (
  <Empty title="No call was refused">A call that fails appears here with the reason.</Empty>
);

/** The session and the slot would fill the column, so only the opened call shows them. */
function formatArguments(call: TracedCall): string {
  const { session: _session, slot: _slot, ...given } = call.arguments;
  const results = formatFields(call.results);
  return formatFields(given) + (results && ` → ${results}`);
}

const listColumns = (
  opened: number | undefined,
  toggle: (row: CallRow) => void,
): Column<CallRow>[] => [
  {
    title: 'Time (UTC)',
    value: ({ row }) => row,
    cell: (one) => (
      <button
        type="button"
        class="disclosure"
        aria-expanded={one.row === opened}
        onClick={() => toggle(one)}
      >
        <span>
          {one.time.slice(11, 19)}
          <span class="wide">{one.time.slice(19, 23)}</span>
        </span>
        <span class="unseen"> {one.function}</span>
      </button>
    ),
  },
  { title: 'Application', class: 'wide', value: nameApplication, cell: nameApplication },
  {
    title: 'Function',
    class: 'call-function mono',
    value: (one) => one.function,
    cell: (one) => one.function,
  },
  { title: 'Arguments and results', class: 'fill mono muted wide', cell: formatArguments },
  {
    title: 'Result',
    class: 'call-result',
    value: ({ rv }) => rv,
    cell: ({ rv }) =>
      rv === 'CKR_OK' ? <span class="muted">OK</span> : <Mark tone="bad">{rv}</Mark>,
  },
];

function Remarks({ one, isOpen }: { one: CallRow; isOpen: boolean }) {
  const { row: _row, gap, ...call } = one;
  const { rv, reason, fault } = call;
  const text = isOpen ? JSON.stringify(call, null, 2) : '';
  return (
    <div class="stack">
      {reason !== undefined && (
        <p class="call-reason">
          <span class="call-code">{rv}: </span>
          {reason}
        </p>
      )}
      {fault !== undefined && !namesInjection(reason, fault) && <Mark tone="warn">{fault}</Mark>}
      {isOpen && <CodeBlock label="The whole call" text={text} />}
      {isOpen && (
        <div>
          <CopyButton text={text} what="the call" isNamed />
        </div>
      )}
      {gap > 0 && <span class="muted">{plural(gap, 'earlier call')} skipped</span>}
    </div>
  );
}
