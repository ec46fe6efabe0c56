import { Page, Tabs } from '../components/layout.js';
import { ClusterNotFound } from '../components/not-found.js';
import { Status } from '../components/status.js';
import { nameCluster } from '../state/cluster-name.js';
import { clusters } from '../state/live.js';
import { link, params } from '../state/route.js';
import { Steps } from './steps.js';

export function InitializationPage() {
  const customers = clusters.value.filter(({ isOwn }) => !isOwn);
  const chosen = params.value['cluster'];
  if (chosen && !clusters.value.some(({ id }) => id === chosen))
    return <ClusterNotFound id={chosen} />;
  const cluster = customers.find(({ id }) => id === chosen);
  const tabs = customers.map(
    ({ id }) => [nameCluster(id), link('initialization', { cluster: id }), id === chosen] as const,
  );
  const summary = (
    <>
      From CreateCluster to ACTIVE, with the commands for each step. Run{' '}
      <code>eval "$(keyspan env)"</code> first. On AWS, omit <code>keyspan</code>.
    </>
  );
  return (
    <Page
      title="Initialization"
      badge={cluster && <Status state={cluster.state} />}
      summary={summary}
    >
      {tabs.length > 0 && (
        <Tabs
          label="Clusters"
          tabs={[['New cluster', link('initialization'), !cluster], ...tabs]}
        />
      )}
      <Steps key={cluster?.id} cluster={cluster} />
    </Page>
  );
}
