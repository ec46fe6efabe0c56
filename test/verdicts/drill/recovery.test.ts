import { expect, test } from 'vitest';
import { judgeRecovery } from '../../../src/verdicts/drill/recovery.js';
import { findRecovery } from '../../../src/verdicts/drill/verdict.js';
import { sumCounts } from '../../../src/core/counts.js';
import { RecoveryLog } from '../../../src/verdicts/recorder/drills/recovery-log.js';

// The calls are another thread's. One with a ! gets CKR_USER_NOT_LOGGED_IN.
test.each([
  ['finishes an old operation', 'Sign', false],
  ['signs just before the logout takes effect', 'SignInit Sign SignInit!', false],
  ['reports such a signature late', 'SignInit SignInit! Sign', false],
  ['has a key that needs no login', 'SignInit Sign GenerateKey!', true],
  ['logs in again', 'SignInit! Login SignInit Sign', true],
  ['later tests a call without a login', 'Login SignInit Sign Logout SignInit!', true],
])('after a lost login, a program that %s', (_, calls, recovered) => {
  const circumstances = { calls: new Set(['C_SignInit']), losesLogin: true };
  const log = new RecoveryLog({ name: 'C_Sign', session: 'a' }, circumstances);
  for (const word of calls.split(' ')) {
    const call = { name: `C_${word.replace('!', '')}`, session: 'b' };
    if (word.endsWith('!')) log.noteFailure(call, 'CKR_USER_NOT_LOGGED_IN', 'same process');
    else log.noteSuccess(call, 'same process');
  }
  expect(log.worksIn !== undefined).toBe(recovered);
});

/**
 * Judges the calls of C_Sign after a lost session. A dot is a success, an x an error in that
 * session, a ! an error that the program means to get, and an o a success in another process.
 */
function judge(calls: string, normal: { succeeded: number; failed?: number }, processes = 1) {
  const struck = { name: 'C_Sign', session: 'a' };
  const log = new RecoveryLog(struck, { calls: new Set(), losesLogin: false });
  for (const mark of calls) {
    if (mark === '.') log.noteSuccess({ ...struck, session: 'b' }, 'same process');
    else if (mark === 'o') log.noteSuccess(struck, 'new process');
    else if (mark === '!') log.noteFailure(struck, 'CKR_DATA_LEN_RANGE', 'same process');
    else log.noteFailure(struck, 'CKR_SESSION_HANDLE_INVALID', 'same process');
  }
  const count = (succeeded: number, failed = 0) => ({
    calls: { C_Sign: succeeded + failed },
    completed: { C_Sign: succeeded },
  });
  const run = { ...count(log.summary.successes), fired: { call: 'C_Sign', nth: 1 } };
  const usual = count(normal.succeeded, normal.failed);
  return judgeRecovery({ ...run, processes, aftermath: log.summary }, { ...usual, processes: 1 });
}

test.each([
  ['replaces its session', `x${'.'.repeat(39)}`, true, false],
  ['replaces it late', `${'x.'.repeat(15)}${'.'.repeat(10)}`, true, false],
  ['tries it first for each request', 'x.'.repeat(40), true, true],
  ['fails three requests in four', 'xxx.'.repeat(10), false, true],
  ['fails one request in twelve', `x${'.'.repeat(11)}`.repeat(3).padEnd(40, 'x...'), false, true],
  ['serves one request in between', `${'x'.repeat(9)}.${'x'.repeat(30)}`, false, true],
  ['serves only the last request', `${'x'.repeat(39)}.`, false, true],
  ['turns every second request away', '.'.repeat(19), false, false],
  ['stops calling after two requests', '..', false, false],
])('a server that %s', (_, calls, recovered, keepsDeadSession) => {
  const recovery = judge(calls, { succeeded: 40 });
  expect([recovery?.recovered, !!recovery?.keepsDeadSession]).toEqual([
    recovered,
    keepsDeadSession,
  ]);
});

test('errors that the normal run had too do not count', () => {
  expect(judge('.!'.repeat(20), { succeeded: 25, failed: 25 })?.recovered).toBe(true);
  expect(judge('.!'.repeat(20), { succeeded: 40 })?.recovered).toBe(false);
});

test('the work of another process counts only if that was started as a replacement', () => {
  const calls = 'x.'.repeat(10) + 'o'.repeat(20);
  const recover = (processes: number) => judge(calls, { succeeded: 40 }, processes)?.recovered;
  expect([recover(1), recover(2)]).toEqual([false, true]);
});

test.each([
  ['at its usual pace', () => 1, true],
  ['at half its pace', () => 0.5, true],
  ['at a tenth of its pace', () => 0.1, true],
  ['only once', (second: number) => (second === 4 ? 0.1 : 0), false],
])('after an outage without errors, a server that works %s', (_, pace, recovered) => {
  const toRun = (rate: (second: number) => number) => {
    let C_Sign = 0;
    const timeline = Array.from({ length: 11 }, (__, at) => [
      at * 1_000,
      (C_Sign += 10 * rate(at)),
    ]);
    return { timeline, endedAtMs: 10_000, calls: { C_Sign }, completed: { C_Sign }, processes: 1 };
  };
  const run = toRun((second) => (second < 2 ? 1 : second < 4 ? 0 : pace(second)));
  const successes = run.completed.C_Sign - 20;
  const aftermath = { worksIn: 'same process', successes, errors: [], stalled: [] };
  const struck = { ...run, aftermath, fired: { call: 'C_Sign' }, firedAtMs: 2_000 };
  const normal = toRun(() => 1);
  const recovery = judgeRecovery(struck, normal, { outageMs: 2_000 });
  expect(recovery?.recovered).toBe(recovered);
});

// The first call is struck. A ? marks further strikes, and a ! other errors.
test.each([
  ['not-yet-visible', 'kms:TagResource? kms:TagResource kms:Encrypt? kms:Encrypt', '', true],
  ['not-yet-visible', 'kms:TagResource? kms:TagResource kms:Encrypt?', 'kms:Encrypt', false],
  ['hsm-dies', 'C_Sign C_EncryptInit! C_Sign C_Sign', 'C_Encrypt', false],
  ['hsm-dies', 'C_Sign C_EncryptInit! C_Encrypt', 'C_Encrypt', undefined],
  ['response-lost', 'C_GenerateKey? C_GetSlotList', '', undefined],
  ['response-lost', 'C_GenerateKey? C_GetSlotList', 'C_GenerateKey '.repeat(30), false],
  ['response-lost', `C_GenerateKey?${' C_Sign'.repeat(20)}`, 'C_GenerateKey C_GenerateKey', false],
])('%s with the calls %s judges every operation', (name, calls, missing, recovered) => {
  const toCall = (word: string) => ({ name: word.replace(/[?!]/, '') });
  const [first, ...later] = calls.split(' ');
  const log = new RecoveryLog(toCall(first), { calls: new Set(), losesLogin: false });
  for (const word of later) {
    if (word.endsWith('?')) log.noteInjection(toCall(word));
    if (/\w$/.test(word)) log.noteSuccess(toCall(word), 'same process');
    else log.noteFailure(toCall(word), 'error', 'same process', { isInjected: word.endsWith('?') });
  }
  const count = (words: string) => {
    // a change whose response was lost has been made
    const isDone = (word: string) => name === 'response-lost' || /\w$/.test(word);
    const done = words.split(' ').filter((word) => word && isDone(word));
    const completed = sumCounts(done.map((word) => ({ [toCall(word).name]: 1 })));
    return { calls: completed, completed, processes: 1 };
  };
  const fired = { call: toCall(first).name, error: first.endsWith('?') ? 'error' : undefined };
  const run = { ...count(calls), fired, hasContinued: true, aftermath: log.summary };
  expect(findRecovery({ name }, run, count(`${calls} ${missing}`))?.recovered).toBe(recovered);
});
