import type { DenialExplanation } from '../aws/policy-explanation.js';

/** The requests of one caller for one action on one resource that were denied for one reason. */
export interface Denial {
  readonly action: string;
  readonly caller: string;
  readonly resource?: string | undefined;
  readonly reason: string;
  /** absent if the denial was not explained, and in the records of 0.15.0 and earlier */
  readonly remedy?: DenialRemedy | undefined;
  readonly count: number;
}

/** What would allow a denied request. Its conditions have `WITHHELD_VALUE` in place of values. */
export type DenialRemedy = Pick<
  DenialExplanation,
  'fixes' | 'failsOnCondition' | 'failsOnGrant' | 'failsOnUnknownKey'
>;

export const WITHHELD_VALUE = 'VALUE';

/** Denials with the same id are one entry of a record. */
export const toDenialId = ({ action, caller, resource, reason }: Omit<Denial, 'count'>): string =>
  JSON.stringify([action, caller, resource, reason]);
