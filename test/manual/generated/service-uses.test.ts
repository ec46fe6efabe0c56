import { test } from 'vitest';
import { SERVICE_USES, type ServiceCall } from '../../../src/protocol/aws/service-uses.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  wrap,
} from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/service-uses.md';

function formatCall({ action, neededIf, isAlternative, service, grantee }: ServiceCall): string {
  const mark = isAlternative ? '??' : neededIf ? '?' : '';
  const principal = service ?? grantee;
  const who = principal?.startsWith('arn:') ? 'instance' : principal?.split('.')[0];
  return `\`${who ? `${who}:` : ''}${action}\`${mark}`;
}

test('the manual is generated from the table of uses', async () => {
  const rows = Object.entries(SERVICE_USES).map(([name, { protects, calls, by = {} }]) => {
    const groups = [...Map.groupBy(calls, ({ evidence }) => evidence)].map(
      ([evidence, own]) => `${evidence}: ${[...new Set(own.map(formatCall))].join(', ')}`,
    );
    const actors = Object.keys(by).join(', ');
    const item = `- \`${name}\`: ${protects}${actors && `, also \`--by\` ${actors}`}.`;
    return `${item}\n  ${wrap(`${capitalize(groups.join('; '))}.`, { indent: 2, columns: 135 })}`;
  });
  const page = fillSections(PAGE, () => rows);
  await expectCurrentPage(PAGE, page);
});
