// The ways in which a clause can end without passing.

/** A description of one request and its response. */
export interface Exchange {
  readonly sent: string;
  /** absent if there was no response */
  answered?: string;
}

interface Evidence {
  /** Of several violations with the same symptom, only the first fails its clause. */
  readonly symptom?: string | undefined;
  /** by default the clause's last one */
  readonly exchange?: Exchange | undefined;
}

/** A proxy's violation of the specification. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly evidence: Evidence;

  constructor(message: string, evidence: Evidence = {}) {
    super(message);
    this.evidence = evidence;
  }
}

/** The clause does not apply to this proxy, or the check cannot tell. */
export class Untested extends Error {
  override readonly name = 'Untested';
}

export function requireThat(holds: boolean, otherwise: string, evidence?: Evidence): asserts holds {
  if (!holds) throw new Violation(otherwise, evidence);
}

/** @param advice how to supply what the clause needs */
export function requireGiven<T>(value: T | undefined, advice: string): T {
  if (value === undefined) throw new Untested(advice);
  return value;
}

/**
 * Runs all parts of a clause, so that a part which cannot be tested hides no violation of another.
 * @throws the first violation, or else the first `Untested`
 */
export async function checkEach<T>(
  parts: readonly T[],
  check: (part: T) => Promise<unknown>,
): Promise<void> {
  let untested: Untested | undefined;
  for (const part of parts) {
    await check(part).catch((error: unknown) => {
      if (!(error instanceof Untested)) throw error;
      untested ??= error;
    });
  }
  if (untested) throw untested;
}
