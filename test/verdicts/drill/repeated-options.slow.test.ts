// The options that choose a drill's rows add up. Keeping only the last would pass untested rows.
import { expect, test } from 'vitest';
import { quoteWord } from '../../../src/core/text/shell-words.js';
import { drill } from '../../support/faults/drill-command.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

const writeJob = (): string =>
  writeProgram(`const patient = new sdk.KMS({});
    await patient.generateRandom({ NumberOfBytes: 1 });
    await patient.listKeys({});`)
    .map(quoteWord)
    .join(' ');

test('--only and --call add up, and name each row once', async () => {
  const only = '--only kms-throttles --only kms-internal-error,kms-throttles';
  const { report } = await drill(`${only} --call ListKeys --call kms:GenerateRandom`, writeJob());
  const places = [expect.stringMatching(/^GenerateRandom /), expect.stringMatching(/^ListKeys /)];
  expect(report.rows).toMatchObject([
    { failure: 'kms-throttles', place: places[0] },
    { failure: 'kms-throttles', places },
    { failure: 'kms-internal-error', place: places[0] },
    { failure: 'kms-internal-error', places },
  ]);
  expect(report.rows[1]?.repeat).toMatch(/^keyspan drill --only kms-throttles --hsms/);
});

test('a --call that nothing can hit stops the drill, even beside one that fits', async () => {
  const { code, report } = await drill(
    '--only kms-throttles --call Sign --call ListKeys',
    writeJob(),
  );
  expect(report.stopped).toContain('None of the failures applies to Sign among');
  expect(code).toBe(1);
});
