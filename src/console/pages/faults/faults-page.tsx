import { APPLICATION } from '../../../core/faults/application-faults.js';
import { isUsedUp } from '../../../core/faults/fault-rules.js';
import { describeFault } from '../../../core/faults/fault-text.js';
import { formatOptions, sh } from '../../../core/text/shell-words.js';
import type { ConsoleResults } from '../../../protocol/console/api.js';
import { ActionButton } from '../components/action-button.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { defineAction } from '../state/actions.js';
import { useQuery } from '../state/query.js';
import { AddFault } from './add-fault.js';

type Fault = ConsoleResults['FaultList']['faults'][number];

const COLUMNS: readonly Column<Fault>[] = [
  {
    title: 'Call',
    class: 'mono',
    cell: ({ operation }) => (operation === '*' ? 'any' : operation),
  },
  { title: 'Where', class: 'wide', cell: ({ hsm }) => hsm },
  { title: 'Effect', class: 'fill wrap wide', cell: (fault) => `It ${describeFault(fault)}.` },
  { title: 'Calls seen', class: 'wide end', cell: ({ seen }) => seen },
  { title: 'State', cell: (fault) => <Progress fault={fault} /> },
  {
    title: 'Remove',
    heading: <span class="unseen">Remove</span>,
    class: 'end',
    cell: (fault) => <Remove fault={fault} />,
  },
];

/** Returns what tells a fault from all others. */
const identify = (fault: Fault) => ({
  id: fault.id,
  hsm: fault.hsm,
  cluster: 'cluster' in fault ? fault.cluster : undefined,
});

function Remove({ fault }: { fault: Fault }) {
  const { id, hsm, cluster } = identify(fault);
  const place = hsm === APPLICATION ? undefined : hsm;
  const command = sh`keyspan fault clear ${id}` + formatOptions({ hsm: place, cluster });
  return (
    <ActionButton
      class="quiet"
      label={`Remove fault ${id}${place ? ` of ${place}` : ''}`}
      action={defineAction(command, 'FaultRemove', { id, hsm, cluster })}
    >
      Remove
    </ActionButton>
  );
}

function Progress({ fault }: { fault: Fault }) {
  const { fired } = fault;
  if (isUsedUp(fault)) return <Mark tone="yes">Used up</Mark>;
  return <Mark tone="warn">{fired > 0 ? `Fired ${fired} of ${fault.times}` : 'Armed'}</Mark>;
}

export function FaultsPage() {
  const { data, error } = useQuery('FaultList', {});
  const clear = (
    <ActionButton
      action={defineAction('keyspan fault clear', 'FaultClear', {})}
      blocked={data?.faults.length === 0 && 'There are no faults.'}
    >
      Clear all
    </ActionButton>
  );
  return (
    <Page
      title="Faults"
      summary="Make a call slow or fail, and see how your application copes."
      actions={clear}
    >
      <AddFault />
      <ErrorNotice error={error} />
      {data && (
        <Panel title="Injected faults" flush>
          {data.faults.length === 0 ? (
            <Empty title="No faults">Calls take their usual course.</Empty>
          ) : (
            <Table
              label="Injected faults"
              columns={COLUMNS}
              rows={data.faults}
              rowKey={(fault) => JSON.stringify(identify(fault))}
              below={(fault) => <span class="fault-effect">It {describeFault(fault)}.</span>}
            />
          )}
        </Panel>
      )}
    </Page>
  );
}
