import { describeFault } from '../../../core/faults/fault-text.js';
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
  { title: 'Effect', class: 'fill wrap', cell: (fault) => `It ${describeFault(fault)}.` },
  { title: 'Calls seen', class: 'wide end', cell: ({ seen }) => seen },
  { title: 'State', cell: (fault) => <Progress fault={fault} /> },
];

/** An HSM forgets a fault that is used up. */
function Progress({ fault }: { fault: Fault }) {
  const { fired } = fault;
  if (fired >= fault.times) return <Mark tone="yes">Used up</Mark>;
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
              rowKey={({ hsm, id }) => `${hsm} ${id}`}
            />
          )}
        </Panel>
      )}
    </Page>
  );
}
