import { Panel } from '../components/layout.js';
import { reviews } from '../review/reviews.js';
import { ReviewButton, Verdict } from '../review/verdict.js';
import { link } from '../state/route.js';

/** The verdict of the latest review, and a link to its findings. */
export function ClusterReview({ cluster }: { cluster: string }) {
  const review = reviews.value[cluster];
  return (
    <Panel title="Review" aside={<ReviewButton cluster={cluster} />}>
      {review ? (
        <Verdict review={review} />
      ) : (
        <p class="muted">Would its zones, admins, quorums and backups be sound on AWS?</p>
      )}
      <p>
        <a href={link('review', { cluster })}>Open the full review</a>
      </p>
    </Panel>
  );
}
