// Looks for an injected error in the output of a command that has stopped. Pure.
import { stripVTControlCharacters } from 'node:util';
import { FAILED_CREATION } from '../../../core/faults/failed-states.js';
import { REFUSAL_MARKER } from '../../../protocol/keyspan/drill/drill-errors.js';
import { removeRunnerText } from './runner-text.js';

/** What a program may print instead of a state: AWS's message, or its `ConnectionErrorCode`. */
const OTHER_SIGNS: Readonly<Record<string, string>> = {
  DEGRADED: FAILED_CREATION.slice(0, FAILED_CREATION.indexOf('.')),
  FAILED: 'INTERNAL_ERROR',
};

type Outputs = Readonly<Record<'run' | 'normal', string>>;

/** @param error its code, or the state in which a slow operation has ended */
export function showsError(error: string, outputs: Outputs): boolean {
  const otherSign = OTHER_SIGNS[error] ?? REFUSAL_MARKER;
  if (hasNewMention(otherSign, outputs)) return true;
  if (error === 'FAILED') return showsFailedState(outputs);
  return hasNewMention(error.replace(/Exception$/, ''), outputs);
}

/** SDKs differ in the case of a code. */
function hasNewMention(sign: string, { run, normal }: Outputs): boolean {
  const outputs = { run: run.toLowerCase(), normal: normal.toLowerCase() };
  return hasNewLine(outputs, (text) => text.includes(sign.toLowerCase()));
}

/** "Failed" is an everyday word, and test runners even print it in capitals. */
function showsFailedState({ run, normal }: Outputs): boolean {
  const outputs = { run: removeRunnerText(run), normal: removeRunnerText(normal) };
  return hasNewLine(outputs, (text) => /\bFAILED\b/.test(text));
}

/** A line that the normal run printed too, such as the title of a test, shows nothing. */
function hasNewLine({ run, normal }: Outputs, hasSign: (text: string) => boolean): boolean {
  const usual = new Set(splitLines(normal).filter(hasSign));
  return splitLines(run).some((text) => hasSign(text) && !usual.has(text));
}

/** Times and counts differ between runs. */
const splitLines = (output: string): string[] => output.replaceAll(/\d+/g, '').split('\n');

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
