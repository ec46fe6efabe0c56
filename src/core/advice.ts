import { sh } from './text/shell-words.js';

/** One step of advice: what to do, and the commands that do it. */
export interface AdviceStep {
  readonly text: string;
  /** lines for a shell, built with `sh`. Words in capitals are for the user to fill in */
  readonly commands: readonly string[];
}

/** How to bring back an HSM that the operator has taken down. */
export interface Revival {
  readonly verb: 'start' | 'resume';
  readonly command: string;
}

/** @returns undefined if the HSM is in service, or the daemon is already trying to start it */
export function findRevival(hsm: {
  readonly id: string;
  readonly state: string;
}): Revival | undefined {
  const { id, state } = hsm;
  if (state === 'PAUSED') return { verb: 'resume', command: sh`keyspan hsm resume ${id}` };
  if (state !== 'KILLED' && state !== 'STOPPED') return undefined;
  return { verb: 'start', command: sh`keyspan hsm start ${id}` };
}
