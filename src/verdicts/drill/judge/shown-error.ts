// Looks for an injected error in the output of a command that has stopped. Pure.
import { stripVTControlCharacters } from 'node:util';
import { FAILED_CREATION } from '../../../core/faults/failed-states.js';
import { REFUSAL_MARKER } from '../../../protocol/keyspan/drill/drill-errors.js';

/** What a program may print instead of a state: AWS's message, or its `ConnectionErrorCode`. */
const OTHER_SIGNS: Readonly<Record<string, string>> = {
  DEGRADED: FAILED_CREATION.slice(0, FAILED_CREATION.indexOf('.')),
  FAILED: 'INTERNAL_ERROR',
};

/** SDKs differ in the case of a code. Times and counts differ between runs. */
const splitLines = (output: string): string[] =>
  output.toLowerCase().replaceAll(/\d+/g, '').split('\n');

/**
 * A line that the normal run printed too, such as the title of a test, shows nothing.
 * @param error its code, or the state in which a slow operation has ended
 */
export function showsError(
  error: string,
  outputs: Readonly<Record<'run' | 'normal', string>>,
): boolean {
  const signs = [error.replace(/Exception$/, ''), OTHER_SIGNS[error] ?? REFUSAL_MARKER];
  const hasSign = (text: string): boolean =>
    signs.some((sign) => text.includes(sign.toLowerCase()));
  const usual = new Set(splitLines(outputs.normal).filter(hasSign));
  return splitLines(outputs.run).some((text) => hasSign(text) && !usual.has(text));
}

/** Go's and Rust's tests get errors as values, and print only those that their authors pass on. */
const FAILED_TEST_OF_VALUES = /^\s*--- FAIL: |^test result: FAILED\./m;
const PYTEST_SUMMARY = /^(?:=+ )?\d+ (?:failed|errors?)\b.* in [\d.]+s\b/m;
const PYTEST_TRACEBACKS = /^=+ (?:FAILURES|ERRORS) =+$/m;

/** Whether a test has failed under a runner that need not print the error which it got. */
export function isTerseTestFailure(output: string): boolean {
  const text = stripVTControlCharacters(output);
  if (FAILED_TEST_OF_VALUES.test(text)) return true;
  return PYTEST_SUMMARY.test(text) && !PYTEST_TRACEBACKS.test(text);
}
