import { isIP } from 'node:net';
import { parseBase64 } from '../../core/bytes.js';
import { matchRange, parseAddressRange, unmapAddress } from '../../core/text/addresses.js';
import {
  readTemplate,
  resolve,
  patternToString,
  type ConditionContext,
} from './policy-variables.js';
import { hasArnParts, matchesPattern, matchesArn, type Pattern } from './wildcard.js';

/**
 * Compares a request value with a policy value. A policy variable without a value matches nothing,
 * so negated operators are true, in both Allow and Deny statements (IAM user guide, "Policy
 * variables with no value").
 * @returns undefined if the policy's value cannot be compared at all, like an ARN without its parts
 */
export type Test = (given: string, context: ConditionContext) => boolean | undefined;

/** Parses a value in a policy; `undefined` if it has the wrong type for the operator. */
type Reader = (value: string, variables: boolean) => Test | undefined;

interface Operator {
  readonly read: Reader;
  /** true for operators that are satisfied when nothing matches */
  readonly negated: boolean;
  /** a request's value that fails this does not satisfy the operator, even a negated one */
  readonly isComparable?: (given: string) => boolean;
}

/**
 * Creates a reader for operators that support policy variables: string, ARN and Boolean operators
 * (IAM user guide, "Condition operators"; the guide's page on variables disagrees about Booleans).
 * @param kind.prepare returns `undefined` for a value of the wrong type
 */
function templated<T>(
  kind: { readonly wildcards: boolean; readonly prepare: (wanted: Pattern) => T | undefined },
  compare: (wanted: T, given: string) => boolean | undefined,
): Reader {
  return (value, variables) => {
    const template = readTemplate(value, { wildcards: kind.wildcards, variables });
    if (!template) return undefined;
    if (template.fixed) {
      const wanted = kind.prepare(template.fixed);
      return wanted === undefined ? undefined : (given) => compare(wanted, given);
    }
    return (given, context) => {
      const resolved = resolve(template, context);
      const wanted = resolved && kind.prepare(resolved);
      return wanted !== undefined && compare(wanted, given);
    };
  };
}

/** Creates a reader for typed operators. Request values of another type never match. */
function typed<T>(
  read: (value: string) => T | undefined,
  compare: (given: T, wanted: T) => boolean,
  readGiven = read,
): Reader {
  return (value) => {
    const wanted = read(value);
    if (wanted === undefined) return undefined;
    return (other) => {
      const given = readGiven(other);
      return given !== undefined && compare(given, wanted);
    };
  };
}

const text = { wildcards: false, prepare: patternToString };
const lowerCaseText = {
  ...text,
  prepare: (wanted: Pattern) => patternToString(wanted).toLowerCase(),
};
const pattern = { wildcards: true, prepare: (wanted: Pattern) => wanted };
const string = templated(text, (wanted, given) => wanted === given);
const anyCase = templated(lowerCaseText, (wanted, given) => wanted === given.toLowerCase());
const like = templated(pattern, matchesPattern);
const arn = templated(pattern, (wanted, given) =>
  hasArnParts(wanted) ? matchesArn(wanted, given) : undefined,
);
const bool = templated(
  { wildcards: false, prepare: (wanted: Pattern) => readBool(patternToString(wanted)) },
  // whatever is not true counts as false
  (wanted, given) => (readBool(given) ?? 'false') === wanted,
);
/** AWS compares the text, and not the bytes. */
const binary: Reader = (value) => (parseBase64(value) ? (given) => given === value : undefined);
const ip: Reader = (value) => {
  const range = parseAddressRange(unmapAddress(value));
  // AWS's addresses have no zone
  return range && !value.includes('%') ? matchRange(range) : undefined;
};
/** @param accepts is given the sign of the request's value minus the policy's */
const number = (accepts: (order: number) => boolean): Reader =>
  typed(readNumberText, (given, wanted) => accepts(compareNumbers(given, wanted)));
const date = (accepts: (order: number) => boolean): Reader =>
  typed(
    readDate,
    (given, wanted) => accepts(given - wanted),
    // only a request's time may lack its zone
    (given) => readDate(given) ?? readDate(`${given}Z`),
  );

const equal = (order: number): boolean => order === 0;
const less = (order: number): boolean => order < 0;
const lessOrEqual = (order: number): boolean => order <= 0;
const greater = (order: number): boolean => order > 0;
const greaterOrEqual = (order: number): boolean => order >= 0;

const INTEGER = /^[+-]?\d+$/;
const NUMBER = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/;
/** the W3C profile of ISO 8601: anything from a bare year to a full time with a zone */
const DATE = /^\d{4}(?:-\d\d(?:-\d\d(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?)?)?$/;

function readBool(value: string): string | undefined {
  return /^(true|false)$/i.test(value) ? value.toLowerCase() : undefined;
}

function readNumberText(value: string): string | undefined {
  return NUMBER.test(value) ? value : undefined;
}

/** Integers are compared exactly, also beyond 2^53. */
function compareNumbers(left: string, right: string): number {
  const areIntegers = INTEGER.test(left) && INTEGER.test(right);
  return areIntegers ? Number(BigInt(left) - BigInt(right)) : Number(left) - Number(right);
}

/**
 * @param value a date, or seconds since 1970
 * @returns milliseconds since 1970
 */
function readDate(value: string): number | undefined {
  if (!DATE.test(value)) return NUMBER.test(value) ? Number(value) * 1_000 : undefined;
  const ms = Date.parse(value);
  return Number.isNaN(ms) ? undefined : ms;
}

const VALUE_FORMATS: readonly (readonly [operator: RegExp, format: string])[] = [
  [/Date/, 'a date such as 2030-01-31 or 2030-01-31T12:00:00Z, or seconds since 1970'],
  [/Numeric/, 'a number such as 10 or 1.5'],
  [/Bool|Null/, 'true or false'],
  [/Binary/, 'base64'],
  [/IpAddress/, 'an address or a block such as 203.0.113.0/24'],
];

/** What the values of an operator must look like. */
export const describeValue = (operator: string): string =>
  VALUE_FORMATS.find(([pattern]) => pattern.test(operator))?.[1] ??
  'text whose policy variables have the form ${KEY}';

const plain = (read: Reader): Operator => ({ read, negated: false });
const negated = (read: Reader): Operator => ({ read, negated: true });
const ON_ADDRESSES = { isComparable: (given: string) => isIP(given) !== 0 };
const ON_ARNS = { isComparable: (given: string) => /^(?:[^:]*:){5}/.test(given) };

/** IAM JSON policy elements: condition operators, except `Null`, which compares no values. */
export const OPERATORS: ReadonlyMap<string, Operator> = new Map([
  ['StringEquals', plain(string)],
  ['StringNotEquals', negated(string)],
  ['StringEqualsIgnoreCase', plain(anyCase)],
  ['StringNotEqualsIgnoreCase', negated(anyCase)],
  ['StringLike', plain(like)],
  ['StringNotLike', negated(like)],
  ['NumericEquals', plain(number(equal))],
  ['NumericNotEquals', negated(number(equal))],
  ['NumericLessThan', plain(number(less))],
  ['NumericLessThanEquals', plain(number(lessOrEqual))],
  ['NumericGreaterThan', plain(number(greater))],
  ['NumericGreaterThanEquals', plain(number(greaterOrEqual))],
  ['DateEquals', plain(date(equal))],
  ['DateNotEquals', negated(date(equal))],
  ['DateLessThan', plain(date(less))],
  ['DateLessThanEquals', plain(date(lessOrEqual))],
  ['DateGreaterThan', plain(date(greater))],
  ['DateGreaterThanEquals', plain(date(greaterOrEqual))],
  ['Bool', plain(bool)],
  ['BinaryEquals', plain(binary)],
  ['IpAddress', { ...plain(ip), ...ON_ADDRESSES }],
  ['NotIpAddress', { ...negated(ip), ...ON_ADDRESSES }],
  ['ArnEquals', { ...plain(arn), ...ON_ARNS }],
  ['ArnLike', { ...plain(arn), ...ON_ARNS }],
  ['ArnNotEquals', { ...negated(arn), ...ON_ARNS }],
  ['ArnNotLike', { ...negated(arn), ...ON_ARNS }],
]);
