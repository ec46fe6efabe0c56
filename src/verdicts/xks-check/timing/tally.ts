// Decides which of the load's requests count, and whether the load must go on.
import type { Problem } from '../outcomes.js';
import type { Stalls, Timing } from './stalls.js';

export interface TimedRequest extends Timing {
  /** An error may also be an answer that is unreadable or has the wrong plaintext. */
  readonly result: 'answered' | 'late' | 'throttled' | 'error';
}

/** What became of the timed requests. */
export interface Tally {
  /** in milliseconds, for each request that was not throttled */
  readonly times: readonly number[];
  readonly throttled: number;
  readonly late: number;
  readonly errors: number;
  /** the requests that are left out of all other numbers, because the check was stalled */
  readonly dropped: number;
  /** whether too few requests were left, so that the stalled ones count after all */
  readonly isMachineBusy?: boolean;
  readonly firstError?: Problem | undefined;
}

/** how many times the load may run, to replace the requests that were dropped */
const ROUNDS_MAX = 5;

export function countRequests(requests: readonly TimedRequest[], dropped = 0): Tally {
  const count = (wanted: TimedRequest['result']): number =>
    requests.filter(({ result }) => result === wanted).length;
  return {
    times: requests.filter(({ result }) => result !== 'throttled').map(({ ms }) => ms),
    throttled: count('throttled'),
    late: count('late'),
    errors: count('error'),
    dropped,
  };
}

export const isOverloaded = ({ times, late, errors }: Tally): boolean =>
  late + errors > times.length / 100;

/**
 * Runs the load once, and goes on only if it has failed and the check's stalls may be the cause.
 * Each failure that they do not explain stays in the tally, so a slow proxy gets no second chance.
 */
export async function measure(
  runLoad: () => Promise<readonly TimedRequest[]>,
  watch: { readonly stalls: Stalls },
): Promise<Tally> {
  let requests = await runLoad();
  const first = countRequests(requests);
  if (!isOverloaded(first)) return first;
  const wanted = first.times.length;
  for (let rounds = 1; ; rounds += 1) {
    const { stalls } = watch;
    const kept = requests.filter(
      (request) => request.result === 'error' || !stalls.disturbs(request),
    );
    const tally = countRequests(kept, requests.length - kept.length);
    if (tally.times.length >= wanted || tally.late + tally.errors > wanted / 100) return tally;
    if (rounds === ROUNDS_MAX) return { ...first, isMachineBusy: true };
    requests = requests.concat(await runLoad());
  }
}
