import type { ComponentChildren } from 'preact';
import type { LiveCluster, SampledRequest } from '../../../protocol/console/frames.js';
import { formatCount, formatMs } from '../state/format.js';
import { link } from '../state/route.js';
import { Sparkline } from './sparkline.js';

const SINCE = 'Requests of this cluster since the console was opened';

/** Failed PKCS #11 calls are in the trace, and all other failures are in the audit log. */
function linkToErrors(requests: readonly SampledRequest[]): string {
  const latest = requests.find(({ code }) => code !== undefined) ?? requests[0];
  return latest?.action.startsWith('C_')
    ? link('trace', { view: 'refusals' })
    : link('audit', { errors: 'only', load: 'shown' });
}

export function TrafficSummary({ cluster }: { cluster: LiveCluster }) {
  const { rate, latency, failedOver, failed } = cluster.traffic;
  const active = cluster.hsms.filter(({ state }) => state === 'ACTIVE').length;
  return (
    <dl class="panel figures">
      <Figure name="Active HSMs">
        {active} <small>of {cluster.hsms.length}</small>
      </Figure>
      <Figure name="Requests per second">
        {formatCount(rate)}
        <Sparkline series={cluster.id} />
      </Figure>
      <Figure name="Median latency">
        {latency ? formatMs(latency.medianMs) : '–'}{' '}
        {latency && <small>p99 {formatMs(latency.p99Ms)}</small>}
      </Figure>
      <Figure name="Failed over" title={SINCE}>
        {formatCount(failedOver)}
      </Figure>
      <Figure name="Errors" title={SINCE}>
        {formatCount(failed)}{' '}
        {failed > 0 && (
          <small>
            <a href={linkToErrors(cluster.requests)}>Show the errors</a>
          </small>
        )}
      </Figure>
    </dl>
  );
}

const Figure = (props: { name: string; title?: string; children: ComponentChildren }) => (
  <div title={props.title}>
    <dt>{props.name}</dt>
    <dd>{props.children}</dd>
  </div>
);
