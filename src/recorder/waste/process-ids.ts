import { readFileSync } from 'node:fs';
import { tryOr } from '../../core/fallback.js';
import type { ObservedApplication } from '../../pkcs11/observed-application.js';

/** Each new container numbers its processes from 1, so ids below this one often repeat. */
const FIRST_RARE_PID = 300;

/** Whether the process that has this id on the daemon's side is that program. */
function isRunningHere({ pid, program }: { pid: number; program: string }): boolean {
  const [path] = tryOr(() => readFileSync(`/proc/${pid}/cmdline`, 'utf8'), '').split('\0');
  return pid !== process.pid && `/${path}`.endsWith(`/${program}`);
}

/** Returns the same text for all connections of a process. In doubt, a connection stands alone. */
export function identifyProcess({ id, program }: ObservedApplication): string {
  const isCertain = program && (program.pid >= FIRST_RARE_PID || isRunningHere(program));
  return isCertain ? `${program.pid} ${program.program}` : `#${id}`;
}
