import { test } from 'vitest';
import { REVIEW_RULES } from '../../../src/verdicts/review/review.js';
import { expectCurrentPage, fillSections, wrap } from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/review-rules.md';

test('the manual is generated from the rules', async () => {
  const page = fillSections(PAGE, (wanted) =>
    Object.entries(REVIEW_RULES)
      .filter(([, { kind }]) => kind === wanted)
      .map(([id, { problem, harm, example, source }]) => {
        const examples = example ? [`For example, ${example}`] : [];
        const parts = [harm, ...examples, `*Source: ${source}.*`];
        const lines = parts.map((part) => wrap(part, { indent: 2, columns: 135 }));
        return [`- **${problem}** (\`${id}\`).`, ...lines].join('\n  ');
      }),
  );
  await expectCurrentPage(PAGE, page);
});
