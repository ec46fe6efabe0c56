// The ways in which a clause can end without passing.
import type { ErrorFault } from '../../protocol/xks/errors.js';
import { XksFailure, type FailureDetail } from '../../protocol/xks/failure.js';
import type { Exchange } from './exchange.js';

export interface Advice {
  /** states the fault */
  readonly title: string;
  /** what happens with KMS */
  readonly why: string;
  readonly fix: string;
}

export interface RequestAdvice extends Omit<Advice, 'title'> {
  /** what a clause sends, in words that can follow "The proxy accepts" or "The proxy refuses" */
  readonly subject: string;
}

/** Why the clause `latency` fails. */
export interface Problem {
  readonly reason: string;
  readonly advice: Advice;
  readonly exchange: Exchange | undefined;
}

interface Status {
  readonly status: number;
  readonly errorName: string | undefined;
}

/** A wrong answer whose explanation depends on the clause. */
export type Observation =
  /** a valid request got an error; `hasWorked` if the operation has succeeded before */
  | (Status & { readonly kind: 'refused'; readonly hasWorked: boolean })
  /** an invalid request did not get the `wanted` error */
  | (Status & { readonly kind: 'not-refused'; readonly wanted: string })
  | { readonly kind: 'malformed' }
  | { readonly kind: 'wrong-plaintext' };

export interface Evidence {
  /** what the proxy should have answered; by default the clause's rule */
  readonly expected?: string;
  readonly observed?: Observation;
  /** that of the `XksFailure` behind the violation */
  readonly detail?: FailureDetail | undefined;
  /** what is wrong with the format of an error */
  readonly errorFault?: ErrorFault['kind'];
  /** replaces the clause's advice */
  readonly advice?: Advice;
  /** the entry of `VALID_REQUESTS` that describes the request, if the clause's own does not */
  readonly topic?: string;
  /** Violations with the same symptom and the same fix are explained once. */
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

/** The check cannot tell whether the proxy keeps the clause. */
export class Untested extends Error {
  override readonly name = 'Untested';
}

/** The clause is about something that a proxy need not have, and that this one lacks. */
export class NotApplicable extends Untested {}

/** The proxy's authorization has denied a request that the clause needs. */
export class Denied extends Untested {}

export function requireThat(holds: boolean, otherwise: string, evidence?: Evidence): asserts holds {
  if (!holds) throw new Violation(otherwise, evidence);
}

/** Applies one of KMS's own demands to an answer. */
export function requireAsKms(demand: () => void, evidence: Evidence): void {
  try {
    demand();
  } catch (error) {
    if (!(error instanceof XksFailure)) throw error;
    throw new Violation(error.message, { ...evidence, detail: error.detail });
  }
}

/** @param advice how to supply what the clause needs */
export function requireGiven<T>(value: T | undefined, advice: string): T {
  if (value === undefined) throw new Untested(advice);
  return value;
}

/** Adds to a violation what was special about its request, and what explains a wrong answer. */
export async function inContext(
  context: string,
  check: () => Promise<unknown>,
  explanation: Pick<Evidence, 'advice' | 'topic'> = {},
): Promise<void> {
  try {
    await check();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    throw new Violation(`${error.message} (${context})`, { ...explanation, ...error.evidence });
  }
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
