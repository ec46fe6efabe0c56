import type { Rule } from '../rules/rule.js';
import type { RuleId } from '../rules/cloudhsm-rules.js';

/** A decoded argument or result. Bytes that may be secret appear only as `{ bytes: LENGTH }`. */
export type TraceValue = string | number | boolean | null | readonly TraceValue[] | TraceFields;

export interface TraceFields {
  readonly [name: string]: TraceValue;
}

/** Matches the fields that hold text from the application rather than the name of a constant. */
const TEXT_FIELD = /^(?:label|CKA_LABEL|CKA_APPLICATION)/;

function formatValue(value: TraceValue, name = ''): string {
  if (value === null) return 'NULL';
  if (typeof value === 'string') return TEXT_FIELD.test(name) ? JSON.stringify(value) : value;
  if (typeof value !== 'object') return String(value);
  if (Array.isArray(value)) return `[${value.map((one) => formatValue(one)).join(', ')}]`;
  const { bytes } = value as TraceFields;
  return typeof bytes === 'number' ? `<${bytes} bytes>` : `{${formatFields(value as TraceFields)}}`;
}

/** The result may contain control characters from labels. */
export const formatFields = (fields: TraceFields): string =>
  Object.entries(fields)
    .map(([name, value]) => `${name}=${formatValue(value, name)}`)
    .join(', ');

/** One finished PKCS #11 call (docs/guides/pkcs11.md#trace-every-call). */
export interface TracedCall {
  /** ISO 8601 */
  readonly time: string;
  /** the number of the application's connection, counted since the daemon started */
  readonly application: number;
  /** the program's name and process id; absent unless it uses Keyspan's module */
  readonly program?: string;
  readonly pid?: number;
  /** the name of the test that was running, if it is known */
  readonly test?: string;
  readonly function: string;
  readonly arguments: TraceFields;
  readonly results: TraceFields;
  /** the name of the return value */
  readonly rv: string;
  /** present if `rv` is not CKR_OK, and for an empty search among the last refusals */
  readonly reason?: string;
  /** the HSM that handled the call; absent if the daemon handled it without an HSM */
  readonly hsm?: string;
  /** the fault that was injected into the call, and what it did */
  readonly fault?: string;
}

export interface TracePage {
  readonly calls: readonly TracedCall[];
  /** how many calls before these were lost because the reader fell behind */
  readonly dropped: number;
  /** the position to read from next */
  readonly next: number;
}

/** One thing that CloudHSM would refuse or do differently. */
export interface Finding {
  readonly rule: RuleId;
  readonly kind: Rule['kind'];
  readonly subject: string;
  readonly outcome: 'refused' | NonNullable<Rule['outcome']>;
  readonly reason: string;
  /** what to use instead */
  readonly advice: string;
  readonly count: number;
  readonly firstCall: TracedCall;
}

/** `cloudhsm-fips` adds the rules of a cluster in FIPS mode. */
export const CHECK_TARGETS = ['cloudhsm', 'cloudhsm-fips'] as const;
export type CheckTarget = (typeof CHECK_TARGETS)[number];

/** Counts of what a check could not see. */
export interface Unchecked {
  /** calls that SoftHSM2 refused too */
  readonly failedCalls: number;
  /** keys that were used or read, but whose creation was not seen */
  readonly earlierKeys: number;
  /** keys that another program has created, and whose label and id do not tell which they are */
  readonly ambiguousKeys: number;
  /** objects whose attributes could not be read */
  readonly unknownObjects: number;
  /** keys that were unwrapped, but never used, so that their size or curve is unknown */
  readonly unwrappedKeys: number;
}

export interface CheckReport {
  readonly version: 1;
  readonly target: CheckTarget;
  /** how many calls were checked */
  readonly calls: number;
  /** those that are refused or different */
  readonly findings: readonly Finding[];
  /** those that are uncertain or tolerated, which fail nothing */
  readonly notes: readonly Finding[];
  /** how many more findings occurred after the list was full */
  readonly omitted: number;
  /** how many calls each program made, by its name */
  readonly programs: Readonly<Record<string, number>>;
  /** how often each function was called. The records of 0.9.0 lack it */
  readonly functions?: Readonly<Record<string, number>>;
  /** how often each mechanism was asked for */
  readonly mechanisms: Readonly<Record<string, number>>;
  readonly unchecked: Unchecked;
  /** set if the library had no slot, so that no call reached a token */
  readonly foundNoToken?: true | undefined;
}
