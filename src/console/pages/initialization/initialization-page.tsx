import { Page } from '../components/layout.js';
import { ClusterNotFound } from '../components/not-found.js';
import { ClusterState } from '../components/cluster-state.js';
import { ClusterTabs } from '../components/cluster-tabs.js';
import { clusters } from '../state/live.js';
import { link, params } from '../state/route.js';
import { identifyHsms, Steps } from './steps.js';

export function InitializationPage() {
  const customers = clusters.value.filter(({ isOwn }) => !isOwn);
  const chosen = params.value['cluster'];
  if (chosen && !clusters.value.some(({ id }) => id === chosen))
    return <ClusterNotFound id={chosen} />;
  const cluster = customers.find(({ id }) => id === chosen);
  const summary = (
    <>
      From CreateCluster to ACTIVE, with the commands for each step. Run{' '}
      <code>eval "$(keyspan env)"</code> first. On AWS, omit <code>keyspan</code>.
    </>
  );
  return (
    <Page
      title="Initialization"
      badge={cluster && <ClusterState cluster={cluster} />}
      summary={summary}
    >
      <ClusterTabs
        clusters={customers}
        current={chosen}
        linkTo={(id) => link('initialization', { cluster: id })}
        first={{
          title: 'New cluster',
          detail: 'Start at the first step',
          href: link('initialization'),
          isCurrent: !cluster,
        }}
      />
      <Steps key={identifyHsms(cluster)} cluster={cluster} />
    </Page>
  );
}
