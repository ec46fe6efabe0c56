import type { GrantConstraints } from '../../../protocol/aws/grant-constraints.js';
import type { GrantOperation } from '../../../protocol/aws/kms-fields.js';
import type { EncryptionContext } from '../formats/ciphertext.js';
import type { GrantRecord, GrantTerms } from '../records/grant-records.js';

type Constraints = GrantRecord['constraints'];
type Pairs = NonNullable<Constraints['equals']>;

/** Operations that have no encryption context, so context constraints do not restrict them. */
const WITHOUT_CONTEXT: ReadonlySet<string> = new Set<GrantOperation>([
  'CreateGrant',
  'DescribeKey',
  'RetireGrant',
]);

/** Whether the requests of an operation can have an encryption context. */
export const takesContext = (operation: string): boolean =>
  /^(?:Encrypt$|Decrypt$|ReEncrypt|GenerateDataKey)/.test(operation);

/** The parts of a request that constraints restrict. */
export interface ConstrainedRequest {
  readonly operation: string;
  readonly encryptionContext: EncryptionContext | undefined;
  /** aws:SourceArn */
  readonly sourceArn: string | undefined;
}

/** A request in comparable form, computed once. */
export interface ComparableRequest {
  readonly operation: string;
  readonly pairs: readonly string[];
  readonly all: string;
  readonly sourceArn: string | undefined;
}

/**
 * The pairs of a context in comparable form: sorted and unambiguous, with case-insensitive names
 * and case-sensitive values.
 */
function comparable(context: Iterable<readonly [string, string]>): string[] {
  const pairs = Array.from(context, ([name, value]) => JSON.stringify([name.toLowerCase(), value]));
  return pairs.length > 1 ? pairs.sort() : pairs;
}

const joinPairs = (pairs: readonly string[]): string => `=${pairs.join()}`;

export function comparableRequest(request: ConstrainedRequest): ComparableRequest {
  const { operation, encryptionContext, sourceArn } = request;
  const pairs = encryptionContext ? comparable(encryptionContext) : [];
  return { operation, pairs, all: joinPairs(pairs), sourceArn };
}

/** Whether a request meets the constraints of a grant. Pure. */
export function meetsConstraints(constraints: Constraints, request: ComparableRequest): boolean {
  const { operation } = request;
  if (operation === 'RetireGrant') return true;
  const { equals, subset, sourceArn } = constraints;
  if (sourceArn !== undefined && sourceArn !== request.sourceArn) return false;
  if (WITHOUT_CONTEXT.has(operation)) return true;
  if (equals && joinPairs(comparable(equals)) !== request.all) return false;
  return !subset || comparable(subset).every((pair) => request.pairs.includes(pair));
}

/** Says where a request fails a grant's constraints. It gives names, but never values. Pure. */
export function describeUnmetConstraints(
  { equals, subset, sourceArn }: Constraints,
  request: ConstrainedRequest,
): string[] {
  const failures: string[] = [];
  if (sourceArn !== undefined && sourceArn !== request.sourceArn) {
    const value = request.sourceArn === undefined ? 'no value' : 'another value';
    failures.push(`SourceArn: the request has ${value}`);
  }
  const wanted = equals ?? subset;
  if (!wanted || WITHOUT_CONTEXT.has(request.operation)) return failures;
  const constraint = equals ? 'EncryptionContextEquals' : 'EncryptionContextSubset';
  const given = [...(request.encryptionContext ?? [])];
  const givenPairs = comparable(given);
  for (const [name, value] of wanted) {
    if (comparable([[name, value]]).every((pair) => givenPairs.includes(pair))) continue;
    const found = hasName(given, name) ? 'another value' : 'no value';
    failures.push(`${constraint} ${JSON.stringify(name)}: the request has ${found}`);
  }
  const extra = equals ? given.filter(([name]) => !hasName(equals, name)) : [];
  if (extra.length > 0) {
    const names = extra.map(([name]) => JSON.stringify(name)).join(', ');
    failures.push(`${constraint}: the request also has ${names}`);
  }
  return failures;
}

const hasName = (pairs: Pairs, wanted: string): boolean =>
  pairs.some(([name]) => name.toLowerCase() === wanted.toLowerCase());

/** Whether a new grant allows no more than the grant that authorizes its creation. Pure. */
export function isWithin(child: GrantTerms, parent: GrantTerms): boolean {
  const { operations, constraints: given } = child;
  const { equals, subset, sourceArn } = parent.constraints;
  if (!operations.every((operation) => parent.operations.includes(operation))) return false;
  if (sourceArn !== undefined && sourceArn !== given.sourceArn) return false;
  if (equals && (!given.equals || !isSame(equals, given.equals))) return false;
  if (!subset) return true;
  const pairs = comparable(given.equals ?? given.subset ?? []);
  return comparable(subset).every((pair) => pairs.includes(pair));
}

const isSame = (a: Pairs, b: Pairs): boolean =>
  joinPairs(comparable(a)) === joinPairs(comparable(b));

/**
 * The index keys for a grant's constraints. Any request that meets the constraints has all of these
 * keys, so the index needs only one of them, ideally the most selective.
 */
export function constraintIndexKeys(
  constraints: Constraints,
  operation: string,
): readonly string[] {
  const { equals, subset = [], sourceArn } = constraints;
  const source = sourceArn === undefined ? [] : [`@${sourceArn}`];
  const context = equals ? [joinPairs(comparable(equals))] : comparable(subset);
  const all = WITHOUT_CONTEXT.has(operation) ? source : [...source, ...context];
  return all.length === 0 ? [''] : all;
}

/** The index keys of all grants whose constraints a request can meet. */
export function requestIndexKeys({ pairs, all, sourceArn }: ComparableRequest): readonly string[] {
  return ['', ...(sourceArn === undefined ? [] : [`@${sourceArn}`]), all, ...pairs];
}

/** The constraints as the API shows them; undefined if there are none. */
export function describeConstraints(constraints: Constraints): GrantConstraints | undefined {
  const { equals, subset, sourceArn } = constraints;
  if (!equals && !subset && sourceArn === undefined) return undefined;
  return {
    ...(equals && { EncryptionContextEquals: Object.fromEntries(equals) }),
    ...(subset && { EncryptionContextSubset: Object.fromEntries(subset) }),
    ...(sourceArn !== undefined && { SourceArn: sourceArn }),
  };
}
