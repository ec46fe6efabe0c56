import { printable } from '../../../core/text/printable-text.js';
import type { Review, ReviewedRule } from '../../../protocol/cloudhsm/review.js';
import { explainKeyCollection, isUnchecked } from '../../../protocol/review-terms.js';
import { Panel } from '../components/layout.js';

/** Only a rule that has passed gets its expectation as a statement. */
function describeRule({ expectation, result, reason }: ReviewedRule): string {
  if (reason === undefined) return `${expectation}.`;
  const clause = expectation.replace(/^[A-Z](?![A-Z])/, (first) => first.toLowerCase());
  const opening = result === 'not applicable' ? 'Did not check' : 'Could not confirm';
  return `${opening} that ${clause}, because ${printable(reason)}.`;
}

const RuleList = ({ rules }: Pick<Review, 'rules'>) => (
  <ul class="bulleted">
    {rules.map((rule) => (
      <li key={rule.id}>{describeRule(rule)}</li>
    ))}
  </ul>
);

export function UncheckedRules(review: Review) {
  const { rules, cluster } = review;
  const unchecked = rules.filter(isUnchecked);
  if (unchecked.length === 0) return null;
  return (
    <Panel title="Not checked, or only in part">
      <RuleList rules={unchecked} />
      <p class="muted">
        To supply a missing file or option, run{' '}
        <code>keyspan cluster review {cluster} --save FOLDER</code>, and then review that folder on
        the command line. {explainKeyCollection(review).join(' ')}
      </p>
    </Panel>
  );
}

export const RulesWithoutFindings = ({ rules }: Review) => (
  <Panel title="Rules without findings">
    <FoldedRules rules={rules} result="passed" />
    <FoldedRules rules={rules} result="not applicable" />
  </Panel>
);

function FoldedRules({ rules, result }: Pick<Review, 'rules'> & Pick<ReviewedRule, 'result'>) {
  const matching = rules.filter((rule) => rule.result === result);
  if (matching.length === 0) return null;
  return (
    <details>
      <summary>
        {matching.length} {result}
      </summary>
      <RuleList rules={matching} />
    </details>
  );
}
