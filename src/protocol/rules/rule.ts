import type { CKR } from '../../core/pkcs11.js';

/** `cli` is `cloudhsm-cli` and the JavaScript client. */
export type Client = 'pkcs11' | 'jce' | 'openssl' | 'cli';

export const LIBRARY = ['pkcs11'] as const;
/** The components of AWS's client that reach the daemon through PKCS #11. */
export const COMPONENTS = ['pkcs11', 'jce', 'openssl'] as const;
export const ALL_CLIENTS = [...COMPONENTS, 'cli'] as const;

/** The options of AWS's configure tools that lift a rule. */
export type LiftingOption = 'certificateStorage' | 'ecdhWithoutKdf' | 'ecdsaWithWeakHash';

/** What following a piece of advice can require, and a run may lack. */
export type AdviceNeed =
  /** a mechanism or a behavior that SoftHSM2 does not have */
  'cloudhsm-feature' | 'configure-tool' | 'ed25519';

/** One way in which CloudHSM is stricter than SoftHSM2, or differs from it. */
export interface Rule {
  /** what breaks it; a heading in the manual. Baselines and JUnit files contain it */
  readonly title: string;
  /** the heading of a finding: who refuses what, in a sentence that can be understood alone */
  readonly problem: string;
  /** `token` is about setting up a token, and never fails a check */
  readonly kind: 'mechanism' | 'key-size' | 'attribute' | 'call' | 'iv' | 'data' | 'token';
  readonly clients: readonly Client[];
  /**
   * By default, the call is refused and the check fails.
   * `different`: the call succeeds with another result, and the check fails.
   * `tolerated`: the call is refused, but programs expect that, so the check only mentions it.
   * `uncertain`: the source is weak, so nothing is refused, and the check only mentions it.
   */
  readonly outcome?: 'different' | 'tolerated' | 'uncertain';
  /** the return value of a refused call */
  readonly rv?: keyof typeof CKR;
  readonly isFipsOnly?: true;
  readonly liftedBy?: LiftingOption;
  readonly reason: string;
  readonly advice: string;
  readonly adviceNeeds?: readonly AdviceNeed[];
  /** in Markdown, with the names that docs/reference/cloudhsm-rules.md defines */
  readonly source: string;
}

export type RuleTable = Readonly<Record<string, Rule>>;
