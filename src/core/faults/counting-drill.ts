// A drill's run, as the watcher sees it. Watched programs count most of their calls themselves.

/** The counters that programs keep for each call. All but `FAILED` count successes. */
export const TALLY = {
  BEFORE_FAILURE: 0,
  /** after the failure, in a process that it did not hit */
  OTHER_PROCESS: 1,
  STRUCK_PROCESS: 2,
  STRUCK_SESSION: 3,
  /** see `Counting.reportsErrors` */
  FAILED: 4,
} as const;
export type Tally = (typeof TALLY)[keyof typeof TALLY];

/** What a program does about the calls for which it no longer has to ask. */
export interface Counting {
  /** absent if the drill leaves the program out */
  readonly tally?: Tally;
  /** whether it still asks for some calls, because the drill is waiting for a recovery */
  readonly isSampled?: boolean;
  /** whether it reports each error instead of counting it, because it has the struck one's name */
  readonly reportsErrors?: boolean;
}

export interface CallCounter {
  /** Passes what programs have counted since the last time to `noteCounted`. */
  collect(): void;
  /** Makes every program ask again, because the failure has struck. */
  recall(): void;
}

export interface CountingDrill<Call> {
  counter: CallCounter | undefined;
  /** the call that has yet to fail, and its number among those with its name */
  readonly due: { readonly call: string; readonly nth?: number | undefined } | undefined;
  /** whether its failure has been injected */
  readonly hasFired: boolean;
  /** @returns undefined if the call's program must go on asking for every call */
  findCounting(call: Call): Counting | undefined;
  noteCounted(name: string, tally: Tally, times: number): void;
  /** Takes note of a call that was made without asking, and has failed. */
  noteFailed(call: Call, error: string): void;
}
