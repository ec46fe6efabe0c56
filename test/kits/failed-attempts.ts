// Each kit has a suite whose runner repeats failed tests. One test passes the error of ListKeys on,
// one hides that of ListAliases, and one repeats GenerateRandom by itself.
import { join } from 'node:path';
import { expect } from 'vitest';
import { readReport } from '../support/faults/drill-command.js';

export const REFUSING_DRILL =
  'drill --hsms=1 --only=request-refused --exhaustive --report=drill.json --'.split(' ');

/** @param kit whether it can see the text of a test's errors */
export function expectAttemptsJudged(project: string, { seesErrors = true } = {}): void {
  const { normal, rows } = readReport(join(project, 'drill.json'));
  expect(normal.code, normal.output).toBe(0);
  const results = rows.map(({ injected, run, result, violation, failedAttempt = false }) => [
    injected?.call,
    run?.code,
    violation ?? result,
    failedAttempt,
  ]);
  expect(results).toEqual([
    ['kms:GenerateRandom', 0, 'passed', false],
    ['kms:ListAliases', 0, seesErrors ? 'hidden error' : 'inconclusive', true],
    ['kms:ListKeys', 0, seesErrors ? 'passed' : 'inconclusive', true],
  ]);
}

/** For vitest, Jest and `node:test`. It needs `connectKeyspan`. */
export const RETRIED_TESTS = `
async function send(action, params) {
  const client = await (await connectKeyspan()).client();
  await client.call(action, params).finally(() => client.close());
}
const random = () => send('GenerateRandom', { NumberOfBytes: 1 });
test('passes', () => send('ListKeys').catch((cause) => { throw new Error('no keys', { cause }); }));
test('hides', () => send('ListAliases').catch(() => { throw new Error('no aliases'); }));
test('retries', () => random().catch(random));`;
