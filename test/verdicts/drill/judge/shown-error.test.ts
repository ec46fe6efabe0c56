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
