import type { ComponentChildren as Children } from 'preact';
import { capitalize } from '../../../core/text/capitalize.js';
import { printable } from '../../../core/text/printable-text.js';
import type { Review } from '../../../protocol/cloudhsm/review.js';
import { describeMissing, isUnchecked, listHeadlines } from '../../../protocol/review-terms.js';
import { ActionButton } from '../components/action-button.js';
import { Notice } from '../components/layout.js';
import type { Tone } from '../components/status.js';
import { plural } from '../state/format.js';
import { reviewCluster, reviews, type ShownReview } from './reviews.js';

export const ReviewButton = ({ cluster }: { cluster: string }) => (
  <ActionButton action={reviewCluster(cluster)}>
    {reviews.value[cluster] ? 'Review again' : 'Review the cluster'}
  </ActionButton>
);

/** Only a review that has checked every applicable rule, and has no note, is green. */
function chooseTone({ passed, findings, problems, rules }: Review): Tone {
  if (!passed) return 'bad';
  if (findings.length > 0 || problems.length > 0) return 'warn';
  const hasPasses = rules.some(({ result }) => result === 'passed');
  const hasGaps = rules.some((rule) => isUnchecked(rule) || rule.caveat !== undefined);
  return hasPasses && !hasGaps ? 'yes' : 'off';
}

export function Headlines(review: Review) {
  const headlines = listHeadlines(review);
  if (headlines.length === 0) return null;
  return (
    <ul class="bulleted review-headlines">
      {headlines.map(({ kind, text }, at) => (
        <li key={at}>
          <strong>{capitalize(kind)}:</strong> {printable(text)}
        </li>
      ))}
    </ul>
  );
}

export function Verdict({ review, children }: { review: ShownReview; children?: Children }) {
  const { findings, rules, summary } = review;
  const faults = findings.filter(({ kind }) => kind === 'fault').length;
  const advice = findings.length - faults;
  const passed = rules.filter(({ result }) => result === 'passed').length;
  const unchecked = rules.filter(isUnchecked).length;
  return (
    <Notice tone={review.isOutdated() ? 'warn' : chooseTone(review)} role="status">
      {review.isOutdated() && <strong>Out of date: the HSMs have changed. Review again.</strong>}
      <p class="review-verdict">
        The review found {plural(faults, 'fault')} and {plural(advice, 'piece')} of advice.
      </p>
      <p>
        {plural(passed, 'rule')} passed.{' '}
        {unchecked > 0 && `${plural(unchecked, 'rule')} could not be checked, or only in part. `}
        This was the cluster's state at {summary['as of']}.
      </p>
      {review.missing.length > 0 && <p>{describeMissing(review)}</p>}
      {children}
    </Notice>
  );
}
