import { expect, test } from 'vitest';
import { RecoveryWatch } from '../../../src/verdicts/recorder/recovery.js';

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
  const watch = new RecoveryWatch({ name: 'C_Sign', session: 'a' }, circumstances);
  for (const word of calls.split(' ')) {
    const call = { name: `C_${word.replace('!', '')}`, session: 'b' };
    if (word.endsWith('!')) watch.noteFailure(call, 'CKR_USER_NOT_LOGGED_IN');
    else watch.noteSuccess(call, 'same process');
  }
  expect(watch.verdict.recovered).toBe(recovered);
});
