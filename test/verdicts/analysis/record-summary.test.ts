import { expect, test } from 'vitest';
import type { OwnRecord } from '../../../src/protocol/keyspan/record.js';
import { summarize } from '../../../src/verdicts/analysis/record-summary.js';

test.each([0, 1])('after %i requests, the page says once that calls went unrecorded', (count) => {
  const requests = { requests: count, setUpRequests: 0, findings: [], notes: [], failures: [] };
  const gaps = [{ kind: 'unrecorded-calls', subject: '', count: 3 }];
  const record = { callCount: 0, requests, gaps, denials: [] };
  const summary = summarize({ record, permissions: { uses: [] } } as unknown as OwnRecord);
  const shown = [...summary.gaps, ...(summary.hasSeen ? [summary.obstacle] : [])];
  expect(shown).toEqual([expect.stringContaining('3 PKCS #11 calls went unrecorded')]);
});
