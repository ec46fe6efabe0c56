import { printableName } from '../../../core/text/printable-text.js';
import type {
  ConnectedApplication,
  TokenUse,
} from '../../../protocol/console/application-views.js';
import { Empty } from '../components/layout.js';
import { List } from '../components/list.js';
import type { Column } from '../components/table.js';
import { formatDateTime, plural } from '../state/format.js';
import { link } from '../state/route.js';
import { nameApplication } from '../state/application-name.js';
import { OtherMachines } from './other-machines.js';

const formatUse = ({ label, sessions, login }: TokenUse): string =>
  `${printableName(label)}: ${plural(sessions, 'session')}, ` +
  (login === undefined ? 'not logged in' : `logged in as ${login}`);

function nameRoute({ isLocal, peer }: ConnectedApplication): string {
  if (peer !== undefined) return `The port, from ${peer}`;
  return isLocal ? 'The socket' : 'An ENI';
}

const Uses = ({ tokens, directory }: ConnectedApplication) => (
  <>
    {tokens.length === 0 && <div class="muted">No session</div>}
    {tokens.map((use, at) => (
      <div key={at}>{formatUse(use)}</div>
    ))}
    {directory !== undefined && <div class="mono muted">{directory}</div>}
  </>
);

const COLUMNS: readonly Column<ConnectedApplication>[] = [
  {
    title: 'Application',
    value: nameApplication,
    cell: (one) => (
      <a href={link('trace', { view: 'calls', 'calls.filter': nameApplication(one) })}>
        {nameApplication(one)}
      </a>
    ),
  },
  { title: 'Tokens', class: 'fill wrap', cell: (one) => <Uses {...one} /> },
  { title: 'Library', class: 'wide', value: (one) => one.library, cell: (one) => one.library },
  { title: 'Through', class: 'wide', cell: nameRoute },
  {
    title: 'Connected (UTC)',
    class: 'wide muted end',
    value: ({ connectedMs }) => connectedMs,
    cell: ({ connectedMs }) => formatDateTime(connectedMs),
  },
];

export const Applications = (props: { applications: readonly ConnectedApplication[] }) => (
  <>
    <List
      title="Connected applications"
      noun="application"
      name="applications"
      sort="-Connected (UTC)"
      columns={COLUMNS}
      rows={props.applications}
      rowKey={({ application }) => String(application)}
      searchText={({ tokens }) => tokens.map(formatUse).join('\n')}
      empty={
        <Empty
          title="No application is connected"
          action={<a href={link('connect', { client: 'pkcs11-tool' })}>Connect one</a>}
        >
          A program that exits at once is easier to see in <a href={link('trace')}>the trace</a>.
        </Empty>
      }
    />
    <OtherMachines />
  </>
);
