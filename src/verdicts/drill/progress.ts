// Shows on standard error which run of a drill is in progress.
import type { PlannedFailure } from '../../protocol/keyspan/drill.js';
import { note } from '../../terminal/output.js';
import { count } from '../analysis/record-text.js';
import { FAILURES } from './failures.js';

export function showNormalRun(): void {
  if (process.stderr.isTTY) replaceLine('Drill: the normal run …');
  else note('[0/?] the normal run');
}

export function announceRuns(runs: number, normalMs: number): void {
  clearProgress();
  const seconds = (normalMs / 1_000).toFixed(1);
  note(`The drill will make ${count(runs, 'more run')}. The normal run took ${seconds} s.`);
}

/** A log gets the failure's name, because scripts find a row by its description. */
export function showRun(failure: PlannedFailure, all: readonly PlannedFailure[]): void {
  const number = all.indexOf(failure) + 1;
  const { description } = FAILURES[failure.name];
  if (process.stderr.isTTY) replaceLine(`Drill: ${number} of ${all.length}, ${description} …`);
  else note(`[${number}/${all.length}] injecting ${failure.name}`);
}

export function clearProgress(): void {
  if (process.stderr.isTTY) replaceLine('');
}

function replaceLine(text: string): void {
  process.stderr.write(`\r\u001b[K${text}`);
}
