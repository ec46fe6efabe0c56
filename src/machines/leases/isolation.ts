import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';

import { LIMITS } from '../../core/limits.js';
import type { Peers } from '../peers/peers.js';
import type { Roster } from '../records/roster.js';
import { REACH } from './barrier.js';

/**
 * Waits until this machine has reached fewer than half of the running machines for `limitMs`. A
 * leader in that state can reach etcd but too few HSMs, so it should let another machine lead.
 * @returns false if `signal` was aborted first
 */
export async function awaitIsolation(
  { roster, peers }: { readonly roster: Roster; readonly peers: Pick<Peers, 'call'> },
  limitMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  for (let until = deadlineIn(limitMs); !signal.aborted;) {
    const { present } = roster;
    const answers = await Promise.allSettled(present.map(({ id }) => peers.call(id, REACH, 0)));
    const reached = answers.filter(({ status }) => status === 'fulfilled').length;
    if (2 * reached >= present.length) until = deadlineIn(limitMs);
    else if (hasPassed(until)) return true;
    await pause(LIMITS.peer_call_timeout_ms, signal);
  }
  return false;
}
