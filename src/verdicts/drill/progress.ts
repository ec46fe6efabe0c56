// Shows on standard error which run of a drill is in progress.
import type { PlannedFailure } from '../../protocol/keyspan/drill.js';
import { FAILURES } from './failures.js';

export function showNormalRun(): void {
  replaceLine('Drill: the normal run …');
}

export function showRun(failure: PlannedFailure, all: readonly PlannedFailure[]): void {
  const number = all.indexOf(failure) + 1;
  replaceLine(`Drill: ${number} of ${all.length}, ${FAILURES[failure.name].description} …`);
}

export function clearProgress(): void {
  replaceLine('');
}

function replaceLine(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${text}`);
}
