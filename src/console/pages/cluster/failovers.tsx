import type {
  LiveCluster,
  LiveFrame,
  SampledAttempt,
  SampledRequest,
} from '../../../protocol/console/frames.js';
import { ActionButton } from '../components/action-button.js';
import { HsmName } from '../components/hsm-name.js';
import { Empty, Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { inOrder } from '../state/actions.js';
import { formatMs, formatTime } from '../state/format.js';
import { changeHsm, startLoad } from './cluster-actions.js';

const SHOWN_MAX = 4;

/** Why an attempt failed, for the errors that have no meaning outside the daemon. */
const REASONS: Readonly<Record<string, string>> = {
  KeyspanConnection: 'no answer',
  HsmDeadlineExceeded: 'timed out',
  HsmBusy: 'busy',
  HsmDeviceError: 'device error',
  HsmKeyNotFound: 'lacks the key',
};

export function Failovers({ frame, cluster }: { frame: LiveFrame; cluster: LiveCluster }) {
  const failovers = cluster.failovers.slice(0, SHOWN_MAX);
  return (
    <Panel
      title="Failovers"
      aside={failovers.length > 0 && 'A sample, with one bar for each attempt'}
      flush
    >
      {failovers.length === 0 && (
        <Invitation cluster={cluster} hasLoad={frame.load?.cluster === cluster.id} />
      )}
      <ol class="failovers">
        {failovers.map((request) => (
          <Waterfall key={request.id} request={request} />
        ))}
      </ol>
    </Panel>
  );
}

function Invitation({ cluster, hasLoad }: { cluster: LiveCluster; hasLoad: boolean }) {
  const [first, second] = cluster.hsms.filter(({ state }) => state === 'ACTIVE');
  const kill = first && changeHsm('kill', first.id);
  const button = cluster.isOwn && kill && (
    <ActionButton
      class="primary"
      action={hasLoad ? kill : inOrder(startLoad(), kill)}
      blocked={!second && 'A failover needs two active HSMs.'}
    >
      {hasLoad ? 'Kill an HSM' : 'Start the load and kill an HSM'}
    </ActionButton>
  );
  return (
    <Empty title="See a failover" action={button}>
      When an HSM dies or hangs during a request, another HSM takes the request over, and the client
      sees no error. Each attempt appears here as a bar.
    </Empty>
  );
}

const Waterfall = ({ request }: { request: SampledRequest }) => (
  <li>
    <div class="row">
      <strong>{request.action}</strong>
      <span class="muted">{formatTime(request.atMs)} UTC</span>
      <span class="outcome">
        <Mark tone={request.code ? 'bad' : 'yes'}>
          {request.code ?? 'Succeeded'} after {formatMs(request.durationMs ?? 0)}
        </Mark>
      </span>
    </div>
    <ol>
      {request.attempts.map((attempt, at) => (
        <Attempt key={at} attempt={attempt} totalMs={request.durationMs ?? 0} />
      ))}
    </ol>
  </li>
);

function Attempt({ attempt, totalMs }: { attempt: SampledAttempt; totalMs: number }) {
  const { hsm, code, startMs, durationMs } = attempt;
  const share = (ms: number): string => `${Math.min(100, (100 * ms) / totalMs).toFixed(1)}%`;
  return (
    <li class="attempt">
      <HsmName id={hsm} />
      <span class="track">
        <span
          class={code ? 'bar failed' : 'bar'}
          style={{ '--start': share(startMs), width: share(durationMs) }}
        />
      </span>
      <Mark tone={code ? 'bad' : 'yes'}>{code ? (REASONS[code] ?? code) : 'served'}</Mark>
      <span class="end">{formatMs(durationMs)}</span>
    </li>
  );
}
