import { test } from 'vitest';
import { REVIEW_RULES } from '../../src/review/review.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  wrap,
} from '../support/manual/generated-page.js';

const PAGE = 'docs/reference/review-rules.md';

test('the manual is generated from the rules', async () => {
  const page = fillSections(PAGE, (wanted) =>
    Object.entries(REVIEW_RULES)
      .filter(([, { kind }]) => kind === wanted)
      .map(([id, { title, harm, remedy, source }]) =>
        [
          `- **${capitalize(title)}** (\`${id}\`).`,
          harm,
          remedy,
          wrap(`*Source: ${source}.*`, { indent: 2, columns: 135 }),
        ].join('\n  '),
      ),
  );
  await expectCurrentPage(PAGE, page);
});
