import { shortenArn } from '../../../core/arn.js';
import { printable } from '../../../core/text/printable-text.js';
import {
  describeProxyTrouble,
  diagnoseProxy,
  type KeyStoreSummary,
  type ProxyExchange,
} from '../../../protocol/keyspan/key-stores.js';
import { Details, Empty, Notice, Panel } from '../components/layout.js';
import { Mark, Status } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { formatDate, formatMs, formatTime, plural } from '../state/format.js';
import { useExchanges } from '../state/proxy-exchanges.js';

const SHOWN_EXCHANGES = 10;

export const ProxyState = ({ store: { state, health } }: { store: KeyStoreSummary }) => (
  <Status state={state === 'CONNECTED' && health ? health.state : state} />
);

export function ProxyTrouble({ store }: { store: KeyStoreSummary }) {
  const trouble = describeProxyTrouble(store);
  if (trouble === undefined) return null;
  return (
    <Notice tone="warn">
      {printable(trouble)} {diagnoseProxy(store)?.advice}
    </Notice>
  );
}

const COLUMNS: readonly Column<ProxyExchange>[] = [
  { title: 'Time', class: 'muted', cell: ({ time }) => formatTime(time) },
  { title: 'Operation', cell: ({ operation }) => operation },
  { title: 'External key', class: 'wide mono', cell: ({ externalKey }) => externalKey },
  { title: 'For', class: 'wide', cell: ({ kmsOperation }) => kmsOperation },
  {
    title: 'Caller',
    class: 'wide fill',
    cell: ({ principal, viaService }) =>
      principal && `${shortenArn(principal)}${viaService ? ` via ${viaService}` : ''}`,
  },
  { title: 'Bytes', class: 'wide end', cell: ({ dataBytes }) => dataBytes },
  { title: 'Latency', class: 'wide end', cell: ({ ms }) => formatMs(ms) },
  {
    title: 'Answer',
    cell: ({ fault, status }) => <Mark tone={fault ? 'bad' : 'ok'}>{fault ?? status}</Mark>,
  },
];

function describeLatency(exchanges: readonly ProxyExchange[]): string | false {
  const times = exchanges.flatMap(({ status, ms }) => (status ? ms : [])).sort((a, b) => a - b);
  const [median = 0, max = 0] = [times[times.length >> 1], times.at(-1)];
  const latest = `the latest ${plural(times.length, 'answer')}`;
  return times.length > 0 && `median ${formatMs(median)}, at most ${formatMs(max)}, in ${latest}`;
}

export function Proxy({ store }: { store: KeyStoreSummary }) {
  const { proxy, health } = store;
  const exchanges = useExchanges(store.id);
  // this page's own health checks would push out everything else
  const isRoutine = (one: ProxyExchange): boolean => one.kmsOperation === 'KmsHealthCheck';
  const shown = exchanges
    .filter((one) => !isRoutine(one))
    .slice(-SHOWN_EXCHANGES)
    .reverse();
  const managers = health?.managers.map(({ id, model, healthStatus }) => (
    <div key={id}>
      <Status state={healthStatus} /> {printable(`${id} (${model})`)}
    </div>
  ));
  return (
    <>
      <ProxyTrouble store={store} />
      <Panel title="XKS proxy" aside={<ProxyState store={store} />}>
        <Details
          items={[
            ['Address', <code>{proxy}</code>],
            ['Model', health?.model && printable(health.model)],
            ['Key managers', managers?.length ? managers : undefined],
            ['Latency', describeLatency(exchanges)],
            [
              'Certificate',
              health?.certificateExpires && `valid until ${formatDate(health.certificateExpires)}`,
            ],
            [
              'Encryption',
              'KMS encrypts on its own HSMs first, and the proxy encrypts the result again.',
            ],
          ]}
        />
      </Panel>
      <Panel title="Latest requests to the proxy" flush>
        {shown.length > 0 ? (
          <Table
            label="Latest requests to the proxy"
            columns={COLUMNS}
            rows={shown}
            rowKey={({ time, requestId, operation }) => time + requestId + operation}
            below={({ reason }) => reason && <span class="muted">{printable(reason)}</span>}
          />
        ) : (
          <Empty title="No requests yet">They appear when a key of this store is used.</Empty>
        )}
      </Panel>
    </>
  );
}
