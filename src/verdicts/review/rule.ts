import type { Case } from './case.js';
import type { Repair } from './remedies/plan.js';

export interface Issue {
  readonly text: string;
  /** what a baseline recognizes it by, if the rule can have several; not the id of a resource */
  readonly about?: string;
  /** makes a fault of what is usually advice */
  readonly isFault?: boolean;
  /** for a problem that the rule's own words do not describe */
  readonly wording?: Pick<ReviewRule, 'problem' | 'harm'> & Partial<Pick<ReviewRule, 'fix'>>;
  readonly repair: Repair;
}

export interface ReviewRule {
  readonly kind: 'fault' | 'advice';
  /** whether a rule that gives advice can also find a fault */
  readonly hasFaults?: boolean;
  /** whether a baseline that accepts its finding also accepts that it was not checked */
  readonly acceptsUnchecked?: boolean;
  /** its short name in JSON and JUnit reports */
  readonly title: string;
  /** the title of its findings */
  readonly problem: string;
  /** what a pass has shown, and no more than that */
  readonly expectation: string;
  readonly harm: string;
  /** one line that stands for the steps, and so names what must come first */
  readonly fix: string;
  /** for the manual, where it follows "For example," */
  readonly example?: string;
  readonly source: string;
  /** @returns why the rule does not apply to this cluster, if that is so */
  readonly exempt: (given: Case) => string | false;
  /**
   * Yields its issues first, so that they are reported even if an input is missing.
   * @throws Unchecked
   */
  readonly judge: (given: Case) => Iterable<Issue> | AsyncIterable<Issue>;
  /** @returns what the result does not show, if its reader could assume that it does */
  readonly caveat?: (given: Case) => string | undefined;
}

export const unlessActive = ({ cluster: { State } }: Case): string | false =>
  /INITIALIZE|^CREATE_IN|^DELETE/.test(State) && `the cluster is ${State}`;

export const unlessUninitialized = ({ cluster: { State } }: Case): string | false =>
  State !== 'UNINITIALIZED' && 'the rule is only for an UNINITIALIZED cluster';

/** Root CAs are kept in clusters without HSMs, of which only the backups can be judged. */
export const unlessHsms = ({ cluster }: Case): string | false =>
  cluster.Hsms.length === 0 && 'the cluster has no HSMs';

export const unlessRunning = (given: Case): string | false =>
  unlessActive(given) || unlessHsms(given);

export const unlessTypeHasMtls = ({ cluster }: Case): string | false =>
  cluster.HsmType === 'hsm1.medium' && 'hsm1.medium lacks mutual TLS';

export const unlessMtlsSupported = (given: Case): string | false =>
  unlessRunning(given) || unlessTypeHasMtls(given);

export const guide = (page: string): string =>
  `[CloudHSM guide](https://docs.aws.amazon.com/cloudhsm/latest/userguide/${page}.html)`;
