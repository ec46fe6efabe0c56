import type { Probe } from './probe.js';

/** A rule of the XKS proxy API that can be checked from outside. */
export interface Clause {
  /** Reports contain it, so it must not change. */
  readonly id: string;
  readonly rule: string;
  /** the clauses that must have passed. Without this, one fault would fail many clauses */
  readonly needs?: readonly string[];
  /** a clause whose fault explains this clause's failure, if both get the same wrong answer */
  readonly impliedBy?: string;
  /** @throws Violation, Untested, XksFailure */
  readonly check: (proxy: Probe) => Promise<unknown> | void;
}
