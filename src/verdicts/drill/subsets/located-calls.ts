// Finds one call of a run by any of its numbers. Pure.
import type { DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import type { CountedSite } from '../../../protocol/keyspan/drill/drill-sites.js';

export type LoggedRun = Pick<DrillObservation, 'testCalls' | 'sites' | 'firstUses'>;

/** A call's numbers among those with its name. Each begins at 1. */
interface CallNumbers {
  readonly inRun: number;
  readonly inTest: number;
  readonly atSite: number;
}

export interface LocatedCall extends CallNumbers {
  readonly call: string;
  /** absent if it was made outside any test, or if its test is in doubt */
  readonly test: string | undefined;
  readonly site: CountedSite | undefined;
}

/** The first of several consecutive calls with the same test and site. */
export interface LocatedStretch extends LocatedCall {
  readonly calls: number;
}

export function listStretches({ testCalls, sites }: LoggedRun, call: string): LocatedStretch[] {
  const counts = new Map<string, number>();
  const advance = (counter: string, calls: number): number => {
    const before = counts.get(counter) ?? 0;
    counts.set(counter, before + calls);
    return before + 1;
  };
  return (testCalls?.stretches[call] ?? []).map(([test, site, calls]) => ({
    call,
    test: testCalls?.tests[test]?.name,
    site: sites?.[site],
    calls,
    inRun: advance('run', calls),
    inTest: advance(`test ${test}`, calls),
    atSite: advance(`site ${site}`, calls),
  }));
}

/** @param stretches for a number in a test or at a site, only those of that test or site */
export function findCall(
  stretches: readonly LocatedStretch[],
  numbering: keyof CallNumbers,
  nth: number,
): LocatedCall | undefined {
  const stretch = stretches.findLast((candidate) => candidate[numbering] <= nth);
  if (!stretch) return undefined;
  const { calls, inRun, inTest, atSite, ...call } = stretch;
  const offset = nth - stretch[numbering];
  if (offset >= calls) return undefined;
  return { ...call, inRun: inRun + offset, inTest: inTest + offset, atSite: atSite + offset };
}
