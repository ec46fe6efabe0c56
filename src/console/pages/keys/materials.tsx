import type { KeyDetails, MaterialSummary } from '../../../protocol/keyspan/key-actions.js';
import { HsmName } from '../components/hsm-name.js';
import { List } from '../components/list.js';
import { Mark } from '../components/status.js';
import type { Column } from '../components/table.js';
import { formatDate, formatDateTime } from '../state/format.js';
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
      value: ({ id }) => id,
      cell: ({ id }) => <span title={id}>{id.slice(0, 12)}…</span>,
    },
    { title: 'Use', cell: describeUse },
    {
      title: 'Created',
      class: 'muted wide',
      value: ({ created: at }) => at,
      cell: ({ created: at }) => <span title={`${formatDateTime(at)} UTC`}>{formatDate(at)}</span>,
    },
    { title: 'Time in use', class: 'fill wide', cell: period },
    ...listHsmColumns(materials),
  ];
  return (
    <List
      title="Key materials"
      noun="material"
      name="materials"
      sort="-Created"
      columns={columns}
      rows={materials.toReversed()}
      rowKey={({ id }) => id}
      empty={
        <p class="panel-body muted">
          This key has no material yet. Import it with ImportKeyMaterial.
        </p>
      }
    />
  );
}

function describeUse({ current, hsmKey }: MaterialSummary) {
  if (hsmKey === undefined) return <Mark tone="bad">Deleted</Mark>;
  return current ? <Mark tone="ok">Current</Mark> : <Mark tone="off">Not current</Mark>;
}

/** One column for each HSM of the cluster that holds the materials. */
export function listHsmColumns(materials: readonly MaterialSummary[]): Column<MaterialSummary>[] {
  const cluster = clusters.value.find(({ id, hsms }) =>
    materials.some((one) => one.vault === id || hsms.some((hsm) => one.hsms.includes(hsm.id))),
  );
  return (cluster?.hsms ?? []).map(({ id, state }) => ({
    title: id,
    heading: <HsmName id={id} />,
    cell: ({ hsms }) => {
      if (state !== 'ACTIVE') return <Mark tone="off">Unknown, {state}</Mark>;
      return hsms.includes(id) ? <Mark tone="yes">Held</Mark> : <Mark tone="bad">No copy</Mark>;
    },
  }));
}
