// Shows on standard error which run of a drill is in progress.
import type { FailureName } from '../../protocol/keyspan/drill/drill.js';
import { note } from '../../terminal/output.js';
import { count } from '../analysis/record-text.js';
import { FAILURES } from './failures.js';

export function showNormalRun({ isRepeated = false } = {}): void {
  if (process.stderr.isTTY) replaceLine('Drill: the normal run …');
  else note(`[0/?] the normal run${isRepeated ? ' again' : ''}`);
}

export function announceRuns(runs: number, normalMs: number): void {
  clearProgress();
  const seconds = (normalMs / 1_000).toFixed(1);
  note(`The drill will make ${count(runs, 'more run')}. The normal run took ${seconds} s.`);
}

interface RunNumber {
  readonly number: number;
  readonly total: number | undefined;
}

/** A log gets the failure's name, because scripts find a row by its description. */
export function showRun(name: FailureName, { number, total }: RunNumber): void {
  const { description } = FAILURES[name];
  const ofTotal = total === undefined ? '' : ` of ${total}`;
  if (process.stderr.isTTY) replaceLine(`Drill: run ${number}${ofTotal}, ${description} …`);
  else note(`[${number}/${total ?? '?'}] injecting ${name}`);
}

export function clearProgress(): void {
  if (process.stderr.isTTY) replaceLine('');
}

function replaceLine(text: string): void {
  process.stderr.write(`\r\u001b[K${text}`);
}
