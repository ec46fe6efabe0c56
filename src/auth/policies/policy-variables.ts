import { codeUnits, readPattern, type Pattern } from './wildcard.js';

/**
 * The condition values of a request, by condition key in lower case. Implementations may compute
 * expensive values on demand.
 */
export interface ConditionContext {
  /** whether a value that begins with `arn:aws:` matches nothing in another partition, as on AWS */
  readonly isPartitionEnforced?: boolean | undefined;
  get(key: string): readonly string[] | undefined;
}

/** A string in a policy that may contain variables (IAM user guide, "Variables and tags"). */
export interface PolicyString {
  readonly pieces: readonly (Pattern | Variable)[];
  /** the pattern, if there are no variables */
  readonly fixed: Pattern | undefined;
}

interface Variable {
  /** a condition key in lower case */
  readonly key: string;
  /** the default if the request has no such key */
  readonly fallback: string | undefined;
}

/** How to parse a string. */
export interface TemplateOptions {
  /** whether `*` and `?` are wildcards */
  readonly wildcards: boolean;
  /** whether `${…}` is a variable; it is literal text in policies of version 2008-10-17 */
  readonly variables: boolean;
}

/**
 * Multivalued condition keys, in lower case. They are not available as variables, even with a
 * single value (IAM user guide, "Variables and tags"; the documentation of each key says whether it
 * is multivalued).
 */
export const MULTIVALUED: ReadonlySet<string> = new Set([
  'aws:calledvia',
  'aws:principalorgpaths',
  'aws:principalservicenameslist',
  'aws:resourceorgpaths',
  'aws:sourceorgpaths',
  'aws:tagkeys',
  'aws:vpceorgpaths',
  'kms:encryptioncontextkeys',
  'kms:grantoperations',
  'kms:resourcealiases',
  's3:requestobjecttagkeys',
  'sts:transitivetagkeys',
]);

const VARIABLE = /\$\{(?:([*?$])|([^{}$*?,']+?)\s*(?:,\s*'([^']*)'\s*)?)\}/g;

/** A condition key has a prefix, unlike the placeholders of Terraform and CloudFormation. */
const CONDITION_KEY = /^[a-z0-9./-]+:[a-z]/i;
/** Those of the Serverless Framework have one too. */
const SERVERLESS = /^(?:aws:(?:region|accountId)$|(?:self|opt|env|sls|param|cf):)/;

const isVariable = (name: string): boolean => CONDITION_KEY.test(name) && !SERVERLESS.test(name);

/** The condition keys that a text uses as variables. */
export const listVariables = (text: string): string[] =>
  Array.from(text.matchAll(VARIABLE), ([, , name = '']) => name).filter(isVariable);

/** What is left of a text without IAM's variables and escaped characters. */
export const removeVariables = (text: string): string =>
  text.replaceAll(VARIABLE, (whole, special: string | undefined, name: string) =>
    special !== undefined || isVariable(name) ? '' : whole,
  );

/** @returns `undefined` for `${` without a valid variable */
export function readTemplate(text: string, reading: TemplateOptions): PolicyString | undefined {
  const literal = reading.wildcards ? readPattern : codeUnits;
  if (!reading.variables || !text.includes('${')) {
    const fixed = literal(text);
    return { pieces: [fixed], fixed };
  }
  const pieces: (Pattern | Variable)[] = [];
  let end = 0;
  for (const match of text.matchAll(VARIABLE)) {
    const [whole, special, name = '', fallback] = match;
    if (text.slice(end, match.index).includes('${')) return undefined;
    pieces.push(literal(text.slice(end, match.index)));
    // an escaped character: `${*}`, `${?}` or `${$}`
    if (special !== undefined) pieces.push(codeUnits(special));
    else pieces.push({ key: name.trim().toLowerCase(), fallback });
    end = match.index + whole.length;
  }
  if (text.slice(end).includes('${')) return undefined;
  pieces.push(literal(text.slice(end)));
  const isFixed = pieces.every((piece) => !('key' in piece));
  return { pieces, fixed: isFixed ? (pieces as Pattern[]).flat() : undefined };
}

/**
 * Substitutes the variables for one request. Wildcard characters in their values are taken
 * literally.
 * @returns `undefined` if a variable without a default has no value or several values, or if the
 * request has a multivalued key that is used as a variable
 */
export function resolve(template: PolicyString, context: ConditionContext): Pattern | undefined {
  if (template.fixed) return template.fixed;
  const units: number[] = [];
  for (const piece of template.pieces) {
    if (!('key' in piece)) {
      units.push(...piece);
      continue;
    }
    const values = context.get(piece.key);
    if (values?.length && MULTIVALUED.has(piece.key)) return undefined;
    const value = values?.length === 1 ? values[0] : piece.fallback;
    if (value === undefined) return undefined;
    units.push(...codeUnits(value));
  }
  return units;
}

/** Converts a pattern without wildcards back to a string. */
export const patternToString = (pattern: Pattern): string => String.fromCharCode(...pattern);
