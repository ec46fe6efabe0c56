import { isAccount, localizeArn, rootArn } from '../../core/arn.js';
import { isKeyspanError } from '../../core/errors.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { parseInputJson } from '../../core/text/input-json.js';
import { explainInput } from '../../core/text/input-text.js';
import { findFormatForIam } from './condition-flaws.js';
import { describeValue } from './condition-operators.js';
import { readCondition, type Condition } from './condition.js';
import {
  describeUnknownField,
  inStatement,
  INVALID_PRINCIPALS,
  invalidField,
  invalidPrincipal,
  invalidValue,
  malformed,
  StatementError,
  unreadablePrincipal,
  withKmsMessage,
} from './policy-errors.js';
import { indexStatements, type PolicyIndex } from './policy-index.js';
import { readTemplate, removeVariables } from './policy-variables.js';
import { isFederatedUser, readPrincipal, withoutPath } from '../principal.js';
import type { PatternMatch, PolicyKind, PrincipalMatch, Statement } from './statement.js';
import { hasWildcard } from './wildcard.js';

export type { PolicyKind };

export interface PolicyDocument {
  readonly statements: readonly Statement[];
  readonly index: PolicyIndex;
  /** the name of the group through which a user has this policy */
  readonly group?: string;
}

type Json = Readonly<Record<string, unknown>>;

const VERSIONS: readonly string[] = ['2012-10-17', '2008-10-17'];
const DOCUMENT_FIELDS = new Set(['Version', 'Id', 'Statement']);
const STATEMENT_FIELDS = new Set(
  'Sid Effect Principal NotPrincipal Action NotAction Resource NotResource Condition'.split(' '),
);
const ACTION = /^(\*|[a-zA-Z0-9-]+:[a-zA-Z0-9*?]+)$/;
/** `*`, or an ARN that may contain wildcards after its first part */
const RESOURCE = /^(\*|arn:.+)$/;
const SERVICE = /^[a-z0-9-]+(\.[a-z0-9-]+)*\.(amazonaws|amazon|aws)\.[a-z]+(\.cn)?$/;
/** the principal types other than AWS accounts */
const OTHER_PRINCIPALS = ['Service', 'Federated', 'CanonicalUser'];
/** the id of an account, or the longer one of a CloudFront origin access identity */
const CANONICAL_ID = /^[0-9a-f]{64}([0-9a-f]{32})?$/;
const CLOUDFRONT_IDENTITY =
  /^arn:aws[a-z-]*:iam::cloudfront:user\/CloudFront Origin Access Identity [A-Z0-9]+$/;

/**
 * Parses and validates a new policy as AWS does.
 * @throws MalformedPolicyDocumentException; InvalidArnException for a key policy
 */
export function parsePolicy(text: string, kind: PolicyKind): PolicyDocument {
  const document = parseSeededPolicy(text, kind);
  for (const [at, { resources }] of document.statements.entries()) {
    const isAll = !resources.negated && resources.texts.every((one) => one === '*');
    if (kind === 'key' && !isAll) throw inStatement(at, malformed(OTHER_RESOURCE));
    const open = resources.texts.find(hasWildcardService);
    if (open) throw inStatement(at, invalidField('Resource', open, OPEN_SERVICE));
  }
  if (kind === 'trust') checkValuesForIam(document);
  return document;
}

/**
 * Refuses the values of conditions that IAM does not save, although STS takes them in a session
 * policy.
 * @throws MalformedPolicyDocumentException
 */
export function checkValuesForIam({ statements }: PolicyDocument): void {
  for (const [at, statement] of statements.entries()) {
    for (const condition of statement.conditions) {
      const format = findFormatForIam(condition);
      if (format) throw invalidValue(statement, at + 1, condition, format);
    }
  }
}

/**
 * AWS has enforced this since August 2025 (AWS's notice to owners of affected keys; KMS developer
 * guide, "Resource").
 */
const OTHER_RESOURCE = 'The only valid value of the Resource element in a key policy is "*".';
/** IAM JSON policy elements: Resource */
const OPEN_SERVICE = 'Resource vendor must be fully qualified and cannot contain regexes.';

/** Whether an ARN has a wildcard in its service part. */
const hasWildcardService = (text: string): boolean =>
  text !== '*' && !/^[^*?]+$/.test(text.split(':')[2] ?? '');

/**
 * Like `parsePolicy`, but without the checks that newer releases added, so that old seed data stays
 * valid.
 */
export function parseSeededPolicy(text: string, kind: PolicyKind): PolicyDocument {
  // refuses duplicate fields, of which JSON.parse would keep the last and so drop a condition
  explainInput(
    () => parseInputJson(text),
    (reason) =>
      withKmsMessage(kind, new ExplainedError('MalformedPolicyDocumentException', reason, SYNTAX)),
  );
  const document = readPolicy(text, kind);
  validateDocument(document, kind);
  return document;
}

const SYNTAX = 'Syntax errors in policy.';

/**
 * Parses a stored policy. This function must never become stricter, because stored policies must
 * stay readable.
 */
function readPolicy(text: string, kind: PolicyKind): PolicyDocument {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    throw withKmsMessage(kind, malformed(SYNTAX));
  }
  const document = object(json, 'The policy');
  const unknown = findUnknownField(document, DOCUMENT_FIELDS);
  if (unknown !== undefined) throw malformed(describeUnknownField(unknown));
  const version = document['Version'] ?? '2008-10-17';
  if (typeof version !== 'string' || !VERSIONS.includes(version)) {
    throw malformed(`The policy's Version must be ${VERSIONS.join(' or ')}.`);
  }
  if (document['Id'] !== undefined) string(document['Id'], 'Id');
  const given = document['Statement'];
  const list: readonly unknown[] = Array.isArray(given) ? given : [given];
  if (list.length === 0) throw withKmsMessage(kind, malformed('The policy must have a statement.'));
  const statements = list.map((one, at) => {
    try {
      return readStatement(one, { kind, version });
    } catch (error) {
      throw isKeyspanError(error) ? inStatement(at, error) : error;
    }
  });
  return { statements, index: indexStatements(statements) };
}

/** Single-valued keys, for which ForAllValues would match requests without the key. */
const SINGLE_VALUED = /^(kms:encryptioncontext:|aws:requesttag\/)/;
/** KMS developer guide, "AWS KMS condition keys" */
const OVERLY_PERMISSIVE =
  'OverlyPermissiveCondition: Using the ForAllValues set operator with a single-valued condition ' +
  'key matches requests without the specified [encryption context or tag] or with an unspecified ' +
  '[encryption context or tag]. To fix, remove ForAllValues.';

/** Condition keys that tell KMS keys apart, which is pointless in a key's own policy. */
const KEY_DISTINGUISHING = /^(aws:resourcetag\/|kms:resourcetag|kms:resourcealiases$)/;
const NOT_PERMITTED =
  'These condition keys are not permitted in a key policy: aws:ResourceTag, kms:ResourceTag, ' +
  'kms:ResourceAliases';

function validateDocument({ statements }: PolicyDocument, kind: PolicyKind): void {
  const sids = statements.flatMap(({ sid }) => (sid ? [sid] : []));
  // IAM refuses duplicates; KMS accepts them
  if (kind === 'identity' && new Set(sids).size < sids.length) {
    throw malformed('Statement IDs (SID) in a single policy must be unique.');
  }
  for (const [at, statement] of statements.entries()) {
    const { principals, conditions } = statement;
    for (const principal of principals?.texts ?? []) {
      const [type, name = ''] = principal.split(' ');
      if (type === 'Service' && !SERVICE.test(name)) throw inStatement(at, invalidPrincipal(name));
    }
    for (const id of principals?.canonicalIds ?? []) {
      if (kind !== 'bucket' || !CANONICAL_ID.test(id)) throw inStatement(at, invalidPrincipal(id));
    }
    for (const condition of conditions) {
      const { operator, key, quantifier, isReadable } = condition;
      if (!isReadable) throw invalidValue(statement, at + 1, condition, describeValue(operator));
      const isOpen = quantifier === 'all' && SINGLE_VALUED.test(key);
      // KMS refuses this; IAM accepts it
      if (isOpen && kind === 'key') throw inStatement(at, malformed(OVERLY_PERMISSIVE));
      if (kind === 'key' && KEY_DISTINGUISHING.test(key))
        throw inStatement(at, malformed(NOT_PERMITTED));
    }
  }
}

const cache = new BoundedMap<PolicyDocument>(LIMITS.policy_cache_max);

/**
 * Parses a stored policy, cached by text: all keys with an account's default policy share one
 * document. The oldest entries are evicted.
 * @throws MalformedPolicyDocumentException
 */
export function cachedPolicy(text: string, kind: PolicyKind): PolicyDocument {
  return cache.getOrInsertComputed(`${kind}\n${text}`, () => readPolicy(text, kind));
}

interface PolicyContext {
  readonly kind: PolicyKind;
  readonly version: string;
}

interface StatementContext {
  readonly kind: PolicyKind;
  readonly variables: boolean;
}

function readStatement(given: unknown, { kind, version }: PolicyContext): Statement {
  const statement = object(given, 'A statement');
  const unknown = findUnknownField(statement, STATEMENT_FIELDS);
  if (unknown !== undefined) {
    throw new StatementError('has an unknown field', unknown, describeUnknownField(unknown));
  }
  const sid = statement['Sid'] === undefined ? undefined : string(statement['Sid'], 'Sid');
  const effect = statement['Effect'];
  if (effect !== 'Allow' && effect !== 'Deny') {
    const message = 'The Effect of a statement must be Allow or Deny.';
    const what = effect === undefined ? 'has no Effect' : 'has an Effect other than Allow or Deny';
    throw new StatementError(what, effect, message);
  }
  const variables = version === '2012-10-17';
  return {
    sid,
    effect,
    principals: readPrincipals(statement, kind),
    actions: readActions(statement, kind),
    resources: readResources(statement, { kind, variables }),
    conditions: readConditions(statement['Condition'], { kind, variables }),
  };
}

/** Reads an element that also has a `Not` variant. Exactly one of the two must be present. */
function readNegatable(
  statement: Json,
  field: 'Action' | 'Resource' | 'Principal',
  kind: PolicyKind,
): { given: unknown; negated: boolean } {
  const plain = statement[field];
  const negative = statement[`Not${field}`];
  if (plain === undefined && negative === undefined && kind === 'identity') {
    throw malformed(`Policy statement must contain ${field.toLowerCase()}s.`);
  }
  if ((plain === undefined) === (negative === undefined)) {
    const error = new StatementError(`must have either ${field} or Not${field}`);
    const isMissing = plain === undefined && field !== 'Principal';
    throw isMissing ? withKmsMessage(kind, error, `Missing required field ${field}`) : error;
  }
  return { given: plain ?? negative, negated: plain === undefined };
}

function readActions(statement: Json, kind: PolicyKind): PatternMatch {
  const { given, negated } = readNegatable(statement, 'Action', kind);
  const texts = strings(given, 'Action');
  const long = texts.find((text) => text.split(':').length > 2);
  if (kind === 'identity' && long) {
    throw invalidField('Action', long, 'Actions/Condition can contain only one colon.');
  }
  const wrong = texts.find((text) => !ACTION.test(text));
  if (wrong !== undefined) throw invalidField('Action', wrong);
  const patterns = texts.map((text) => text.toLowerCase());
  return buildPatternMatch(texts, patterns, { negated, variables: false });
}

function readResources(statement: Json, { kind, variables }: StatementContext): PatternMatch {
  if (kind === 'trust') {
    // the resource of a trust policy is its role
    if (statement['Resource'] === undefined && statement['NotResource'] === undefined) {
      return buildPatternMatch(['*'], ['*'], { negated: false, variables });
    }
    throw malformed('Has prohibited field Resource.');
  }
  const { given, negated } = readNegatable(statement, 'Resource', kind);
  const texts = strings(given, 'Resource');
  const wrong = texts.find((text) => !RESOURCE.test(text));
  if (wrong !== undefined) throw malformed(`Resource ${wrong} must be in ARN format or "*".`);
  const patterns = texts.map(localizeArn).map(completeArn);
  return buildPatternMatch(texts, patterns, { negated, variables });
}

/** Missing parts of an ARN match anything (IAM JSON policy elements: Resource). */
function completeArn(text: string): string {
  const missing = 6 - text.split(':').length;
  return text === '*' || missing <= 0 ? text : text + ':*'.repeat(missing);
}

interface PatternOptions {
  readonly negated: boolean;
  readonly variables: boolean;
}

function buildPatternMatch(
  texts: readonly string[],
  patterns: readonly string[],
  { negated, variables }: PatternOptions,
): PatternMatch {
  const hasVariable = (text: string): boolean => variables && hasUsableVariable(text);
  const isExact = (text: string): boolean => !hasWildcard(text) && !hasVariable(text);
  const inexact = patterns.filter((text) => !isExact(text));
  return {
    texts,
    negated,
    everything: patterns.includes('*'),
    hasVariables: inexact.some(hasVariable),
    exact: new Set(patterns.filter(isExact)),
    patterns: inexact.map((text) => {
      const template = readTemplate(text, { wildcards: true, variables: hasVariable(text) });
      if (!template) throw new StatementError('has an invalid policy variable', text);
      return template;
    }),
  };
}

const VARIABLE_IN_LAST_PART = /^(?:(?!\$\{)[^:]*:){5}.*\$\{/s;

/** Before an ARN's last part, a template's placeholder such as `${AWS::Region}` is plain text. */
const hasUsableVariable = (text: string): boolean =>
  VARIABLE_IN_LAST_PART.test(text) ||
  (text.includes('${') && !removeVariables(text).includes('${'));

function readPrincipals(statement: Json, kind: PolicyKind): PrincipalMatch | undefined {
  if (kind === 'identity') {
    if (statement['Principal'] === undefined && statement['NotPrincipal'] === undefined) return;
    throw malformed('Policy document should not specify a principal.');
  }
  const { given, negated } = readNegatable(statement, 'Principal', kind);
  if (negated && kind === 'trust') throw malformed('Has prohibited field NotPrincipal.');
  if (negated && statement['Effect'] === 'Allow') {
    throw malformed('NotPrincipal must be used with the effect Deny.');
  }
  if (given === '*') {
    const none = new Set<string>();
    return { texts: ['*'], everyone: true, arns: none, pathless: none, roots: none, negated };
  }
  const byType = Object.entries(object(given, 'Principal'));
  if (byType.length === 0) throw invalidPrincipal(given);
  const texts: string[] = [];
  const arns = new Set<string>();
  const roots = new Set<string>();
  let canonicalIds: Set<string> | undefined;
  let services: Set<string> | undefined;
  for (const [type, value] of byType) {
    const named = strings(value, 'Principal');
    if (type === 'CanonicalUser') canonicalIds = new Set(named);
    if (type === 'Service') services = new Set(named);
    // identity providers are valid, but match nobody here
    if (type !== 'AWS' && !OTHER_PRINCIPALS.includes(type)) {
      throw new StatementError('has an unknown type of principal', type, INVALID_PRINCIPALS);
    }
    for (const name of named) {
      texts.push(type === 'AWS' ? name : `${type} ${name}`);
      if (type !== 'AWS' || name === '*' || addPrincipal(name, arns, roots)) continue;
      if (kind === 'bucket' && CLOUDFRONT_IDENTITY.test(name)) continue;
      throw unreadablePrincipal(kind, name);
    }
  }
  const pathless = new Set([...arns].map(withoutPath));
  const everyone = texts.includes('*');
  return { texts, everyone, arns, pathless, roots, services, canonicalIds, negated };
}

/** @returns false for an invalid principal */
function addPrincipal(name: string, arns: Set<string>, roots: Set<string>): boolean {
  if (isAccount(name)) {
    roots.add(rootArn(name));
    return true;
  }
  // valid, but matches nobody: federated users are not supported
  if (isFederatedUser(name)) return true;
  const principal = /[*?]/.test(name) ? undefined : readPrincipal(name);
  if (principal?.type === 'Account') roots.add(principal.arn);
  else if (principal) arns.add(principal.arn);
  return principal !== undefined;
}

function readConditions(given: unknown, { kind, variables }: StatementContext): Condition[] {
  if (given === undefined) return [];
  return Object.entries(object(given, 'Condition')).flatMap(([operator, byKey]) =>
    Object.entries(object(byKey, 'Condition')).map(([key, value]) => {
      const values = strings(value, 'Condition');
      const condition = readCondition(operator, key, values, { variables });
      if (condition) return condition;
      const message = `The condition operator ${operator} is not supported.`;
      const what = 'has an unsupported condition operator';
      throw withKmsMessage(kind, new StatementError(what, operator, message));
    }),
  );
}

function strings(given: unknown, field: string): string[] {
  const list: readonly unknown[] = Array.isArray(given) ? given : [given];
  if (list.length === 0) throw new StatementError(`has an empty ${field}`);
  return list.map((one) => string(one, field));
}

/** Accepts Booleans and numbers without quotes, as IAM does. */
function string(given: unknown, field: string): string {
  if (typeof given === 'string') return given;
  const bare = typeof given === 'boolean' || typeof given === 'number';
  if (bare && field === 'Condition') return String(given);
  throw invalidField(field, given);
}

function object(given: unknown, what: string): Json {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw malformed(`${what} must be a JSON object.`);
  }
  return given as Json;
}

const findUnknownField = (given: Json, known: ReadonlySet<string>): string | undefined =>
  Object.keys(given).find((name) => !known.has(name));
