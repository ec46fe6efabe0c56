import { useEffect, useState } from 'preact/hooks';
import { printable } from '../../../core/text/printable-text.js';
import { ClusterTabs } from '../components/cluster-tabs.js';
import { Details, Empty, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { ClusterNotFound } from '../components/not-found.js';
import type { ApiError } from '../state/api.js';
import { nameCluster } from '../state/cluster-name.js';
import { capitalize } from '../../../core/text/capitalize.js';
import { clusters } from '../state/live.js';
import { link, params } from '../state/route.js';
import { Findings } from './findings.js';
import { RulesWithoutFindings, UncheckedRules } from './other-rules.js';
import { reviewCluster, reviews, type ShownReview } from './reviews.js';
import { Headlines, ReviewButton, Verdict } from './verdict.js';

export function ReviewPage() {
  const id = params.value['cluster'] || clusters.value[0]?.id;
  if (id === undefined) return <NoCluster />;
  if (!clusters.value.some((cluster) => cluster.id === id)) return <ClusterNotFound id={id} />;
  return (
    <Page
      title="Review"
      summary={<a href={link('cluster', { id })}>{nameCluster(id)}</a>}
      actions={<ReviewButton key={id} cluster={id} />}
    >
      <ClusterTabs
        clusters={clusters.value}
        current={id}
        linkTo={(cluster) => link('review', { cluster })}
      />
      <LatestReview key={id} cluster={id} />
    </Page>
  );
}

/** Runs a review if this tab has none of the cluster yet. */
function LatestReview({ cluster }: { cluster: string }) {
  const review = reviews.value[cluster];
  const [error, setError] = useState<ApiError>();
  useEffect(() => {
    if (!review) reviewCluster(cluster).run().catch(setError);
  }, []);
  if (review) return <Result {...review} />;
  if (error) return <ErrorNotice error={error} />;
  return (
    <Notice tone="busy" role="status">
      Reviewing the cluster…
    </Notice>
  );
}

function Result(review: ShownReview) {
  const { findings, problems, summary } = review;
  return (
    <>
      <Verdict review={review}>
        <Headlines {...review} />
        {findings.length > 0 && (
          <p>
            A fault is a danger in any cluster. Advice matters in production, but is usual in tests.
          </p>
        )}
      </Verdict>
      {problems.map((problem) => (
        <Notice key={problem} tone="warn">
          The review could not use all of its input: {printable(problem)}
        </Notice>
      ))}
      <Findings {...review} />
      <UncheckedRules {...review} />
      <RulesWithoutFindings {...review} />
      <Panel title="What was reviewed">
        <Details
          items={Object.entries(summary).map(([name, value]) => [
            capitalize(name),
            printable(value),
          ])}
        />
      </Panel>
    </>
  );
}

const NoCluster = () => (
  <Page title="Review">
    <div class="panel">
      <Empty
        title="There is no cluster to review"
        action={<a href={link('initialization')}>Create and initialize a cluster</a>}
      />
    </div>
  </Page>
);
