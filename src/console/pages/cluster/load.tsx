// Generated load consists of KMS requests, so it goes to the cluster that holds its key.
import type { LiveCluster, LiveFrame } from '../../../protocol/console/frames.js';
import { ActionSwitch } from '../components/action-button.js';
import { Notice } from '../components/layout.js';
import { nameCluster } from '../state/cluster-name.js';
import { link } from '../state/route.js';
import { startLoad, stopLoad } from './cluster-actions.js';

interface LoadProps {
  readonly cluster: LiveCluster;
  readonly frame: LiveFrame;
}

export function LoadSwitch({ cluster, frame: { load, clusters } }: LoadProps) {
  const own = clusters.find(({ isOwn }) => isOwn);
  const target = load ? load.cluster : own?.id;
  const place = target === own?.id ? 'the default cluster' : 'another cluster';
  return (
    <ActionSwitch
      isOn={load !== undefined}
      action={load ? stopLoad() : startLoad()}
      blocked={!load && !own && 'KMS has no cluster. Start the load from the page of a key.'}
    >
      Generate load{target && target !== cluster.id && ` on ${place}`}
    </ActionSwitch>
  );
}

export function LoadElsewhere({ cluster, frame: { load } }: LoadProps) {
  if (load?.cluster === undefined || load.cluster === cluster.id) return null;
  return (
    <Notice tone="warn">
      The generated load goes to{' '}
      <a href={link('cluster', { id: load.cluster })}>{nameCluster(load.cluster)}</a>. For load on
      this cluster, start it from the page of a KMS key that this cluster holds.
    </Notice>
  );
}
