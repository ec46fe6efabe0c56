import { expect, test } from 'vitest';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { hasCode } from '../../../src/core/errors/retryable.js';
import { retry } from '../../../src/core/tasks/retry.js';

const BUSY = 'HsmBusy';

test.each<[string, ErrorCode[], { attempts: number } | { deadline: number }, string, number[]]>([
  ['a later attempt succeeds', [BUSY, BUSY], { attempts: 3 }, 'done', [0, 1]],
  ['the attempts are used up', [BUSY, BUSY], { attempts: 2 }, BUSY, [0]],
  ['another error ends it', [BUSY, 'HsmPhase'], { attempts: 9 }, 'HsmPhase', [0]],
  ['a past deadline allows one attempt', [BUSY], { deadline: deadlineIn(-1) }, BUSY, []],
])('%s', async (_, codes, bound, outcome, expected) => {
  const work = async (): Promise<string> => {
    const code = codes.shift();
    if (code) throw new KeyspanError(code);
    return 'done';
  };
  const pauses: number[] = [];
  const rule = { ...bound, when: hasCode(BUSY), beforeRetry: (n: number) => pauses.push(n) };
  expect(await retry(work, rule).catch(({ code }: KeyspanError) => code)).toBe(outcome);
  expect(pauses).toEqual(expected);
});
