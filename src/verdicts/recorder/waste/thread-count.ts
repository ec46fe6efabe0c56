import { readFileSync } from 'node:fs';
import { tryOr } from '../../../core/fallback.js';

/** @returns 0 if the process is unknown or has ended, and outside Linux */
export function countThreads(pid: number | undefined): number {
  if (pid === undefined) return 0;
  const status = tryOr(() => readFileSync(`/proc/${pid}/status`, 'latin1'), '');
  return Number(/^Threads:\s*(\d+)/m.exec(status)?.[1] ?? 0);
}
