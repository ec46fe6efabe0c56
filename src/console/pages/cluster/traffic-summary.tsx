import type { ComponentChildren } from 'preact';
import type { LiveCluster, Traffic } from '../../../protocol/keyspan/console-frames.js';
import { formatCount, formatMs } from '../state/format.js';
import { Sparkline } from './sparkline.js';

const SINCE = 'Requests of all clusters since the console was opened';

export function TrafficSummary({ traffic, cluster }: { traffic: Traffic; cluster: LiveCluster }) {
  const { rate, latency, failedOver, failed } = traffic;
  const active = cluster.hsms.filter(({ state }) => state === 'ACTIVE').length;
  return (
    <dl class="panel figures">
      <Figure name="Active HSMs">
        {active} <small>of {cluster.hsms.length}</small>
      </Figure>
      <Figure name="Requests per second">
        {formatCount(rate)}
        <Sparkline series="all" />
      </Figure>
      <Figure name="Median latency">
        {latency ? formatMs(latency.medianMs) : '–'}{' '}
        {latency && <small>p99 {formatMs(latency.p99Ms)}</small>}
      </Figure>
      <Figure name="Failed over" title={SINCE}>
        {formatCount(failedOver)}
      </Figure>
      <Figure name="Errors" title={SINCE}>
        {formatCount(failed)}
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
