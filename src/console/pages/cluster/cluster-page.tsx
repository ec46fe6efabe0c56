import { describeHiddenTokens } from '../../../core/recovery/token-advice.js';
import { printableName } from '../../../core/text/printable-text.js';
import type { LiveCluster, LiveFrame } from '../../../protocol/console/frames.js';
import { ActionButton } from '../components/action-button.js';
import { Empty, Notice, Page } from '../components/layout.js';
import { ClusterNotFound } from '../components/not-found.js';
import { Mark } from '../components/status.js';
import { FailedStores } from '../components/failed-stores.js';
import { ClusterState } from '../components/cluster-state.js';
import { ClusterTabs } from '../components/cluster-tabs.js';
import { describeCluster } from '../state/cluster-name.js';
import { frame } from '../state/live.js';
import { link, params } from '../state/route.js';
import { addHsm } from './cluster-actions.js';
import { Failovers } from './failovers.js';
import { LoadElsewhere, LoadSwitch } from './load.js';
import { Machines } from './machines.js';
import { RecentChanges, RecentRequests } from './recent.js';
import { DeleteCluster, explainMigration } from './removal.js';
import { ClusterReview } from './review.js';
import { TrafficSummary } from './traffic-summary.js';
import { Zones } from './zones.js';
import { Finding, KeyTroubles } from '../components/key-troubles.js';
import { TokenLosses } from '../components/token-losses.js';
import type { KeyTrouble } from '../../../protocol/keyspan/key-actions.js';

export function ClusterPage() {
  const latest = frame.value as LiveFrame;
  const { clusters, failedKeyStores, changes } = latest;
  const wanted = params.value['id'];
  const cluster = wanted ? clusters.find(({ id }) => id === wanted) : clusters[0];
  if (!cluster) {
    return wanted ? <ClusterNotFound id={wanted} /> : <NoCluster failed={failedKeyStores} />;
  }
  const actions = (
    <>
      <LoadSwitch cluster={cluster} frame={latest} />
      <ActionButton
        action={addHsm(cluster)}
        blocked={
          explainMigration(cluster) ||
          (cluster.state !== 'ACTIVE' && 'The cluster is not active yet.')
        }
      >
        Add HSM
      </ActionButton>
      {!cluster.isForKms && <DeleteCluster key={cluster.id} cluster={cluster} />}
    </>
  );
  return (
    <Page
      title="Cluster"
      badge={<Badges cluster={cluster} />}
      summary={describe(cluster)}
      actions={actions}
    >
      <FailedStores stores={failedKeyStores} />
      <KeyTroubles troubles={latest.keyTroubles} />
      <TokenLosses losses={latest.tokenLosses} />
      <ClusterTabs
        clusters={clusters}
        current={cluster.id}
        linkTo={(id) => link('cluster', { id })}
      />
      <Outage cluster={cluster} troubles={latest.keyTroubles} />
      {cluster.nextStep && (
        <Notice tone="warn">
          {cluster.nextStep.text}{' '}
          <a href={link('initialization', { cluster: cluster.id })}>Continue the initialization</a>
        </Notice>
      )}
      {cluster.hiddenTokens && cluster.sourceBackup && (
        <Notice tone="warn">{describeHiddenTokens(cluster.hiddenTokens.map(printableName))}</Notice>
      )}
      <LoadElsewhere cluster={cluster} frame={latest} />
      <TrafficSummary cluster={cluster} />
      <Zones cluster={cluster} frame={latest} />
      <Machines frame={latest} />
      <div class="columns wide-first">
        <Failovers frame={latest} cluster={cluster} />
        <div class="stack loose">
          <RecentChanges changes={changes.filter((one) => one.cluster === cluster.id)} />
          <RecentRequests cluster={cluster} />
        </div>
      </div>
      <ClusterReview key={cluster.id} cluster={cluster.id} />
    </Page>
  );
}

/** The advice for a cluster of which no HSM starts, unless the trouble of its keys has it. */
function Outage(props: { cluster: LiveCluster; troubles: readonly KeyTrouble[] | undefined }) {
  const { id, recovery } = props.cluster;
  if (!recovery || props.troubles?.some(({ cluster }) => cluster === id)) return null;
  const remedy = { advice: recovery.text, commands: recovery.commands };
  return <Finding tone="bad" title={`${id} has no active HSM.`} remedy={remedy} />;
}

const Badges = ({ cluster }: { cluster: LiveCluster }) => (
  <>
    <ClusterState cluster={cluster} />
    {cluster.mtlsEnforced && (
      <Mark tone="yes">
        <a href={link('users', { cluster: cluster.id })}>Mutual TLS enforced</a>
      </Mark>
    )}
  </>
);

const describe = (cluster: LiveCluster) => (
  <>
    {cluster.name && <strong>{printableName(cluster.name)}: </strong>}
    <span class="mono">{cluster.id}</span>, {describeCluster(cluster)}
    {cluster.isOwn && ', which holds the keys of KMS'}
  </>
);

const NoCluster = ({ failed }: { failed: LiveFrame['failedKeyStores'] }) => (
  <Page title="Cluster">
    <FailedStores stores={failed} />
    <div class="panel">
      <Empty
        title="There is no cluster yet"
        action={<a href={link('initialization')}>Create and initialize a cluster</a>}
      >
        This installation has no cluster of its own.
      </Empty>
    </div>
  </Page>
);
