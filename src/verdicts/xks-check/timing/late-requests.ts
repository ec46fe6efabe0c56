// The load has one kind of request, but KMS allows no more time for any other. The clauses have
// sent all kinds, so this repeats those that were answered late.
import { XKS_BOUNDS } from '../../../core/key-stores/xks-bounds.js';
import { XksFailure } from '../../../protocol/xks/failure.js';
import { CAUSES } from '../advice/causes.js';
import { summarizeRequest } from '../exchange.js';
import { Violation, type Problem } from '../outcomes.js';
import type { LateRequest, Probe } from '../probe.js';

/** Whichever of these two numbers of answers comes first decides. */
const LATE_ANSWERS = 3;
const QUICK_ANSWERS = 2;
const REPEATS_MAX = 12;

async function confirm(late: LateRequest): Promise<Problem | undefined> {
  const { exchange, isConnectionNew, repeat } = late;
  const request = summarizeRequest(exchange.request);
  const subject = isConnectionNew ? `${request}, over a new connection,` : `${request},`;
  const times: number[] = [];
  let quick = 0;
  for (let repeats = 0; repeats < REPEATS_MAX; repeats += 1) {
    const { ms, isDisturbed } = await repeat();
    if (ms <= XKS_BOUNDS.answer_ms) quick += 1;
    else if (!isDisturbed) times.push(Math.ceil(ms));
    if (quick === QUICK_ANSWERS) return undefined;
    if (times.length < LATE_ANSWERS) continue;
    const reason = `${subject} was answered late, and took ${times.join(', ')} ms when repeated`;
    return { reason, exchange, advice: isConnectionNew ? CAUSES.slowConnection : CAUSES.slowKind };
  }
  const reason = `${subject} could not be timed, because this machine kept stalling the check`;
  return { reason, exchange, advice: CAUSES.busyMachine };
}

/** @returns the first request that is late again and again */
export async function findSlowRequest({ lateRequests }: Probe): Promise<Problem | undefined> {
  // a repetition that is late joins the list, but needs no repetitions of its own
  for (const late of lateRequests.slice()) {
    const problem = await confirm(late).catch((error: unknown) => {
      if (!(error instanceof XksFailure || error instanceof Violation)) throw error;
      const reason = `a request was answered late, and failed when repeated: ${error.message}`;
      return { reason, exchange: late.exchange, advice: CAUSES.slowKind };
    });
    if (problem) return problem;
  }
  return undefined;
}
