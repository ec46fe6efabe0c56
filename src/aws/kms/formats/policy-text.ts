import { isAccount, rootArn } from '../../../core/arn.js';

type Json = string | readonly Json[] | JsonObject;
export interface JsonObject {
  readonly [name: string]: Json;
}

/**
 * Formats a policy like AWS formats its default policies, because users save, edit and compare the
 * text.
 */
export const formatPolicy = (document: Json): string => format(document, '');

function format(value: Json, indent: string): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (Array.isArray(value)) {
    return `[ ${(value as readonly Json[]).map((one) => format(one, indent)).join(', ')} ]`;
  }
  const inner = `${indent}  `;
  const fields = Object.entries(value as JsonObject).map(
    ([name, one]) => `${inner}${JSON.stringify(name)} : ${format(one, inner)}`,
  );
  if (fields.length === 0) return '{ }';
  return `{\n${fields.join(',\n')}\n${indent}}`;
}

const AWS_PRINCIPALS = /"AWS":(?:"[^"]*"|\[[^[\]]*\])/g;
const ROOT_ARN = /arn:aws[a-z-]{0,16}:iam::(\d{12}):root/g;

/** KMS counts no white space, and counts an account's root as the account's number. */
export const countPolicyChars = (text: string): number =>
  text
    .replaceAll(/[ \t\r\n]/g, '')
    .replaceAll(AWS_PRINCIPALS, (principals) => principals.replaceAll(ROOT_ARN, '$1')).length;

type Fields = Readonly<Record<string, unknown>>;
/** How to rewrite each field of an object, in the order in which KMS returns the fields. */
type Layout = Readonly<Record<string, (value: unknown) => Json>>;

const STATEMENT: Layout = {
  Sid: String,
  Effect: String,
  Principal: rewritePrincipals,
  NotPrincipal: rewritePrincipals,
  Action: rewriteValues,
  NotAction: rewriteValues,
  Resource: rewriteValues,
  NotResource: rewriteValues,
  Condition: (operators) => mapFields(operators, (keys) => mapFields(keys, rewriteValues)),
};

const DOCUMENT: Layout = {
  Version: String,
  Id: String,
  Statement: (statements) => [statements].flat().map((one) => arrange(one, STATEMENT)),
};

/**
 * Rewrites a valid key policy as KMS returns it. The meaning stays the same, but the text is not
 * the one that was sent.
 */
export const rewritePolicy = (text: string): string =>
  formatPolicy(arrange(JSON.parse(text), DOCUMENT));

function arrange(object: unknown, layout: Layout): JsonObject {
  const fields = Object.entries(layout).flatMap(([name, rewrite]) => {
    const value = (object as Fields)[name];
    return value === undefined || value === null ? [] : [[name, rewrite(value)] as const];
  });
  return Object.fromEntries(fields);
}

function mapFields(object: unknown, rewrite: (value: unknown, name: string) => Json): JsonObject {
  const fields = Object.entries(object as Fields);
  return Object.fromEntries(fields.map(([name, value]) => [name, rewrite(value, name)]));
}

/** An account number becomes the ARN of the account's root. */
function rewritePrincipals(principals: unknown): Json {
  if (principals === '*') return principals;
  const toArn = (name: string): string => (isAccount(name) ? rootArn(name) : name);
  return mapFields(principals, (names, type) =>
    rewriteValues(type === 'AWS' ? toStrings(names).map(toArn) : names),
  );
}

/** A list of one value becomes that value. Numbers and booleans become strings. */
function rewriteValues(given: unknown): Json {
  const values = toStrings(given);
  return values.length === 1 ? String(values[0]) : values;
}

const toStrings = (given: unknown): string[] => [given].flat().map(String);
