import type { LiveFrame } from '../../../protocol/console/frames.js';
import type { MachineStatus } from '../../../protocol/keyspan/machines.js';
import { Notice, Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';

const COLUMNS: readonly Column<MachineStatus>[] = [
  { title: 'Machine', cell: ({ name }) => name, class: 'mono' },
  { title: 'Zone', cell: ({ zone }) => zone },
  {
    title: 'State',
    cell: ({ state }) => <Mark tone={state === 'UP' ? 'ok' : 'bad'}>{state}</Mark>,
  },
  {
    title: 'Role',
    cell: ({ state, leader }) => (leader ? 'Leader' : state === 'UP' ? 'Follower' : '–'),
  },
  { title: 'Address', cell: ({ address }) => address ?? '–', class: 'mono wide' },
  { title: 'Version', cell: ({ version }) => version ?? '–', class: 'wide' },
  { title: 'HSMs', cell: ({ hsms }) => hsms.length, class: 'end' },
];

/** The machines of an installation in etcd. */
export const Machines = ({ frame: { machine, machines, warnings = [] } }: { frame: LiveFrame }) =>
  machines ? (
    <>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          {warning}
        </Notice>
      ))}
      <Panel title="Machines" aside={`This page is served by machine ${machine}`} flush>
        <Table label="Machines" columns={COLUMNS} rows={machines} rowKey={({ name }) => name} />
      </Panel>
    </>
  ) : null;
