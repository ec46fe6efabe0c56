import type { KeyDetails, MaterialSummary } from '../../protocol/keyspan/key-actions.js';
import { HsmName } from '../components/hsm-name.js';
import { Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatDateTime } from '../state/format.js';
import { clusters, simulatedMs } from '../state/live.js';

/** The versions of a key's secret over time, and the HSMs that hold each. */
export function Materials({ details: { materials, created } }: { details: KeyDetails }) {
  const firstMs = Date.parse(created);
  const share = (at: string | undefined): number =>
    at === undefined
      ? 100
      : Math.min(100, (100 * (Date.parse(at) - firstMs)) / Math.max(1, simulatedMs() - firstMs));
  const period = (material: MaterialSummary) => {
    const [from, to] = [
      share(material.created),
      share(materials[materials.indexOf(material) + 1]?.created),
    ];
    return (
      <div class="track" aria-hidden="true">
        <span
          class={material.current ? 'bar current' : 'bar past'}
          style={{ '--start': `${from}%`, width: `${to - from}%` }}
        />
      </div>
    );
  };
  const columns: Column<MaterialSummary>[] = [
    {
      title: 'Material',
      class: 'mono',
      cell: ({ id }) => <span title={id}>{id.slice(0, 12)}…</span>,
    },
    { title: 'Use', cell: describeUse },
    {
      title: 'Created (UTC)',
      class: 'muted',
      cell: (material) => formatDateTime(material.created),
    },
    { title: 'From creation until now', class: 'fill wide', cell: period },
    { title: 'Copies on HSMs', cell: (material) => <Copies material={material} /> },
  ];
  return (
    <Panel title="Key materials" aside="Newest first" flush>
      {materials.length > 0 ? (
        <Table
          label="Key materials"
          columns={columns}
          rows={materials.toReversed()}
          rowKey={({ id }) => id}
        />
      ) : (
        <p class="panel-body muted">
          This key has no material yet. Import it with ImportKeyMaterial.
        </p>
      )}
    </Panel>
  );
}

function describeUse({ current, hsmKey }: MaterialSummary) {
  if (hsmKey === undefined) return <Mark tone="bad">Deleted</Mark>;
  return current ? <Mark tone="ok">Current</Mark> : <Mark tone="off">Not current</Mark>;
}

function Copies({ material: { hsms: holding, vault } }: { material: MaterialSummary }) {
  const cluster = clusters.value.find(
    ({ id, hsms }) => id === vault || hsms.some((hsm) => holding.includes(hsm.id)),
  );
  if (!cluster) return <span class="muted">None known</span>;
  return (
    <ul class="copies">
      {cluster.hsms.map(({ id, state }) => (
        <Copy
          key={id}
          hsm={id}
          isHeld={holding.includes(id)}
          note={state === 'ACTIVE' ? undefined : state}
        />
      ))}
    </ul>
  );
}

/** @param props.isHeld undefined if it is not known */
export function Copy({
  hsm,
  isHeld,
  note,
}: {
  hsm: string;
  isHeld: boolean | undefined;
  note?: string | undefined;
}) {
  return (
    <li>
      <HsmName id={hsm} />{' '}
      {isHeld === undefined ? (
        <Mark tone="off">no answer</Mark>
      ) : (
        <Mark tone={!isHeld ? 'bad' : note ? 'warn' : 'yes'}>
          {isHeld ? 'held' : 'missing'}
          {note && `, ${note}`}
        </Mark>
      )}
    </li>
  );
}
