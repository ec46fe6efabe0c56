// A test suite's own installation is gone by the time the surrounding run knows that its command
// has failed. So the suite leaves the reasons in the run's home.
import { appendFileSync, readFileSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import { describeAwsFailures } from '../aws-refusals.js';
import { callOperator } from '../operator-client.js';
import { formatRefusedCalls } from '../../terminal/refused-calls.js';

const HEADING = 'The tests had an installation of their own.';

/** Never rejects, because either installation may have stopped. */
export async function saveInnerRefusals(homes: { inner: Home; outer: Home }): Promise<void> {
  const text = await describeRefusals(homes.inner).catch(() => '');
  if (text === '') return;
  tryOr(() => appendFileSync(homes.outer.innerRefusals, `${HEADING}\n${text}\n`), undefined);
}

async function describeRefusals(home: Home): Promise<string> {
  const [requests, { calls }] = await Promise.all([
    describeAwsFailures(home),
    callOperator(home, 'Pkcs11Refusals'),
  ]);
  return [requests, formatRefusedCalls(calls)].filter((text) => text !== undefined).join('\n');
}

export const readInnerRefusals = ({ innerRefusals }: Home): string | undefined =>
  tryOr(() => readFileSync(innerRefusals, 'utf8').trimEnd(), undefined);
