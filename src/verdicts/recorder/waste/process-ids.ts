import type { ObservedApplication } from '../../../pkcs11/observed-application.js';
import type { Program } from '../../../protocol/p11/frames.js';
import { readProcessNames } from '../process-names.js';

/** Each new container numbers its processes from 1, so ids below this one often repeat. */
const FIRST_RARE_PID = 300;

/** Whether the process that has this id on the daemon's side is that program. */
const isRunningHere = ({ pid, program }: Program): boolean =>
  pid !== process.pid && readProcessNames(pid).programName === program;

/** Returns the same text for all connections of a process. In doubt, a connection stands alone. */
export function identifyProcess({ id, program }: ObservedApplication): string {
  const isCertain = program && (program.pid >= FIRST_RARE_PID || isRunningHere(program));
  return isCertain ? `${program.pid} ${program.program}` : `#${id}`;
}
