import { expect, test } from 'vitest';
import {
  isTerseTestFailure,
  showsError,
} from '../../../../src/verdicts/drill/judge/shown-error.js';

test.each([
  ['An error occurred (KMSInvalidStateException) when calling Sign', '', true],
  ['Wrong type: class KmsInvalidStateException', '', true],
  ['cannot sign: injected (keyspan-refusal)', '', true],
  ['the signature is invalid', '', false],
  ['ok 2 handles KMSInvalidStateException', 'ok 1 handles KMSInvalidStateException', false],
])('"%s", after a normal run with "%s", shows the error: %s', (run, normal, isShown) => {
  expect(showsError('KMSInvalidStateException', { run, normal })).toBe(isShown);
});

const pytest = (error: string): string =>
  `____ test_a ____\n\n    if state == 'FAILED':\n>       stop('FAILED')\nE       ${error}\n`;

// The first output hides the state, and its twin shows it.
test.each([
  ['Login failed: wrong password', 'The key store is FAILED'],
  ['Failed to log in', 'Failed to connect: INTERNAL_ERROR'],
  ['LOGIN_FAILED', '{"ConnectionState":"FAILED"}'],
  ['FAILED a.py::test_a - wrong password', 'FAILED a.py::test_a - the store is FAILED'],
  ['a.py::test_a \u001b[31mFAILED\u001b[0m [ 50%]', 'a.py::test_a the store is FAILED.'],
  ['[gw1] [ 50%] FAILED a.py::test_a', "E   assert 'FAILED' == 'CONNECTED'"],
  [pytest('wrong password'), pytest('the store is FAILED')],
  [pytest('no'), `${pytest('no')}---- Captured stdout call ----\n    state: FAILED\n`],
  ['FAILED (failures=1)', "AssertionError: 'FAILED' != 'CONNECTED'\nFAILED (failures=1)"],
  ['test connects ... FAILED\ntest result: FAILED. 0 passed', '  left: "FAILED"'],
  ['StoreTest > connects() FAILED\n> Task :test FAILED\nBUILD FAILED in 2s', 'but was: <FAILED>'],
  ['  [FAILED] wrong password', '  [FAILED] the store is FAILED'],
  ["  > 12 |   if (state === 'FAILED') stop();", '    Received: "FAILED"'],
])('%j hides the state FAILED, and %j shows it', (hidden, shown) => {
  expect(showsError('FAILED', { run: hidden, normal: '' })).toBe(false);
  expect(showsError('FAILED', { run: shown, normal: '' })).toBe(true);
  expect(showsError('FAILED', { run: shown, normal: shown })).toBe(false);
});

test('the state DEGRADED counts in any case', () => {
  expect(showsError('DEGRADED', { run: 'the HSM is degraded', normal: '' })).toBe(true);
});

test.each([
  ['--- FAIL: TestAll (0.1s)\n    --- FAIL: TestAll/Sign (0.0s)\nFAIL', true],
  ['test result: FAILED. 3 passed; 1 failed', true],
  ['FAILED test_a.py::test_sign\n\u001b[31m==== 1 failed, 2 passed in 0.52s ====', true],
  ['1 failed, 2 passed in 0.52s', true],
  ['==== FAILURES ====\nE  assert False\n==== 1 failed in 0.52s ====', false],
  ['  1 failing\n  AssertionError: expected false to be true', false],
  ['the signature is invalid', false],
])('the runner of %j may have left an error out: %s', (output, isTerse) => {
  expect(isTerseTestFailure(output)).toBe(isTerse);
});
