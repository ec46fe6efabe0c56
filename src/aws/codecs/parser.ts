// Parses requests according to the shapes of their fields. Errors have AWS's own messages, on every
// endpoint.
import { parseBase64 } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import type {
  BlobShape,
  IntegerShape,
  ListShape,
  MapShape,
  Field,
  Fields,
  Pattern,
  Shape,
  StringShape,
  StructureShape,
} from '../../protocol/aws/shapes.js';
import { countFields } from '../../protocol/schema.js';

/** Blobs are standard base64 in JSON, bytes in AWS's CBOR, and either in the WebSocket's CBOR. */
export type Encoding = 'json' | 'cbor' | 'rpc-v2-cbor';

/** The fields of a structure, prepared for parsing, with the names that errors use for them. */
export type Plan = readonly PlannedField[];
interface PlannedField {
  readonly name: string;
  /** AWS's validation messages use lower camel case */
  readonly path: string;
  readonly shape: Field;
}

const plans = new WeakMap<Fields, Plan>();

/** Returns the cached plan of a structure. */
export function getPlan(fields: Fields): Plan {
  const known = plans.get(fields);
  if (known) return known;
  const plan = Object.entries(fields).map(([name, shape]) => ({
    name,
    path: name.charAt(0).toLowerCase() + name.slice(1),
    shape: uniform(shape),
  }));
  plans.set(fields, plan);
  return plan;
}

/** All property names of the shapes. */
type NameOf<S> = S extends Shape ? keyof S : never;

/**
 * Adds all missing shape properties, so that all shapes share one hidden class. This makes the
 * parser, which runs for every request, several times faster.
 */
function uniform<S extends Field>(shape: S): S {
  const all: {
    readonly [name in NameOf<StringShape | ListShape | MapShape | StructureShape>]?: unknown;
  } = shape;
  const { kind, min, max, pattern: constraint, values, secret, key, of, members: fields } = all;
  const { unlogged, printedValues } = all;
  const { required: isRequired } = shape;
  const item = of && uniform(of as Shape);
  const uniformShape = {
    kind,
    required: isRequired,
    min,
    max,
    pattern: constraint,
    values,
    printedValues,
    secret,
    unlogged,
    key,
    of: item,
    members: fields,
  };
  return uniformShape as unknown as S;
}

interface ParserState {
  readonly encoding: Encoding;
  /** whether errors quote invalid values */
  readonly isQuoting: boolean;
  /** allocated with the first problem, to keep valid requests fast */
  problems: string[] | undefined;
  /** the same problems with the enums that AWS prints, some of which are misleading */
  awsProblems: string[] | undefined;
  /** the first field with a problem whose value must stay out of logs */
  secretField: string | undefined;
  /** a service-specific message that replaces all others */
  refusal: string | undefined;
}

/**
 * Parses and validates the fields of `source`. As in AWS, unknown fields are ignored and null means
 * absent.
 * @throws SerializationException for a value of the wrong type, ValidationException with all
 * violated constraints
 */
export function parseStructure(
  plan: Plan,
  source: unknown,
  encoding: Encoding,
  { isQuoting = true }: { readonly isQuoting?: boolean } = {},
): Record<string, unknown> {
  const parsing: ParserState = {
    encoding,
    isQuoting,
    problems: undefined,
    awsProblems: undefined,
    secretField: undefined,
    refusal: undefined,
  };
  const result = readFields(plan, source, '', parsing);
  if (parsing.refusal !== undefined) {
    throw new KeyspanError('ValidationException', parsing.refusal);
  }
  if (parsing.problems) throw validationError(parsing.problems, parsing);
  return result;
}

/** AWS's message for one or more violated constraints. */
export function validationError(
  problems: readonly string[],
  {
    secretField: field,
    awsProblems = problems,
  }: {
    readonly secretField?: string | undefined;
    readonly awsProblems?: readonly string[] | undefined;
  } = {},
): KeyspanError {
  const noun = problems.length === 1 ? 'validation error' : 'validation errors';
  const summary = `${problems.length} ${noun} detected`;
  const detail = field
    ? ({ kind: 'quotes-secret', safeMessage: summary, field } as const)
    : undefined;
  const message = `${summary}: ${problems.join('; ')}`;
  const printed = `${summary}: ${awsProblems.join('; ')}`;
  const awsMessage = printed === message ? undefined : printed;
  return new KeyspanError('ValidationException', message, { detail, awsMessage });
}

/** The constraint violation for a missing field. */
export const missingField = (path: string): string => problemAt(path, NOT_NULL, 'null');

const NOT_NULL = 'Member must not be null';

const problemAt = (path: string, constraint: string, shown?: string): string =>
  `Value${shown === undefined ? '' : ` ${shown}`} at '${path}' failed to satisfy constraint: ` +
  constraint;

const isMap = (value: unknown): value is object =>
  typeof value === 'object' &&
  value !== null &&
  !Array.isArray(value) &&
  !ArrayBuffer.isView(value);

function readFields(
  plan: Plan,
  source: unknown,
  prefix: string,
  parsing: ParserState,
): Record<string, unknown> {
  if (!isMap(source)) throw wrongType(source, 'Structure');
  const given = source as Record<string, unknown>;
  const read: unknown[] = [];
  let same = 0;
  for (const { name, path, shape } of plan) {
    const value = given[name];
    const isPresent = value !== undefined && value !== null;
    const problemsBefore = parsing.problems?.length;
    const member = isPresent ? readValue(shape, value, prefix + path, parsing) : undefined;
    read.push(member);
    if (isPresent && member === value) same += 1;
    else if (shape.required && !isPresent) {
      const isSecret = 'secret' in shape && shape.secret;
      addProblem(parsing, prefix + path, NOT_NULL, isSecret ? undefined : 'null');
    }
    if (parsing.problems?.length !== problemsBefore && holdsSecret(shape))
      parsing.secretField ??= prefix + path;
  }
  // fast path: a request that parsing did not change need not be copied
  return same === countFields(given) ? given : collectFields(plan, read);
}

/** Errors never quote a blob, and a structure's fields answer for themselves. */
function holdsSecret(shape: Shape): boolean {
  if (shape.kind === 'string') return shape.secret === true || shape.unlogged === true;
  if (shape.kind === 'list') return holdsSecret(shape.of);
  return shape.kind === 'map' && shape.of !== undefined && holdsSecret(shape.of);
}

function collectFields(plan: Plan, read: readonly unknown[]): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  for (const [at, { name }] of plan.entries()) {
    if (read[at] !== undefined) result[name] = read[at];
  }
  return result;
}

function readValue(shape: Shape, value: unknown, path: string, parsing: ParserState): unknown {
  switch (shape.kind) {
    case 'string':
      return readString(shape, value, path, parsing);
    case 'integer':
      return readInteger(shape, value, path, parsing);
    case 'boolean':
      if (typeof value !== 'boolean') throw wrongType(value, 'Boolean');
      return value;
    case 'timestamp':
      if (typeof value !== 'number' || !Number.isFinite(value)) throw wrongType(value, 'Timestamp');
      return value;
    case 'blob':
      return readBlob(shape, value, path, parsing);
    case 'list':
      return readList(shape, value, path, parsing);
    case 'map':
      return readMap(shape, value, path, parsing);
    case 'structure':
      return readFields(getPlan(shape.members), value, `${path}.`, parsing);
  }
}

function readString(
  shape: StringShape,
  value: unknown,
  path: string,
  parsing: ParserState,
): string {
  const text = requireString(value);
  const broken = findViolations(shape, text);
  if (broken) {
    const refusal = shape.pattern?.refusal;
    if (refusal !== undefined && text !== '' && !shape.pattern?.regexp.test(text)) {
      parsing.refusal ??= `The specified value for ${path} is invalid. ${refusal}`;
    }
    const shown = shape.secret ? undefined : `'${text}'`;
    const printed = findViolations(shape, text, shape.printedValues);
    for (const [at, constraint] of broken.entries()) {
      addProblem(parsing, path, constraint, shown, printed?.[at]);
    }
  }
  return text;
}

/** AWS's order varies between identical requests. This is its most frequent one. */
function findViolations(
  shape: StringShape,
  text: string,
  printedValues?: readonly string[],
): string[] | undefined {
  const { max, min, pattern: constraint, values } = shape;
  const tooLong = max !== undefined && text.length > max;
  const tooShort = min !== undefined && text.length < min;
  const mismatches = constraint !== undefined && !constraint.regexp.test(text);
  const isNotInEnum = values !== undefined && !values.includes(text);
  if (!tooLong && !tooShort && !mismatches && !isNotInEnum) return undefined;
  const broken: string[] = [];
  if (tooLong) broken.push(lengthAtMost(max));
  if (mismatches) broken.push(satisfiesPattern(constraint));
  if (tooShort) broken.push(lengthAtLeast(min));
  if (isNotInEnum) broken.push(isInSet(printedValues ?? values));
  return broken;
}

const lengthAtMost = (max: number): string =>
  `Member must have length less than or equal to ${max}`;
const lengthAtLeast = (min: number): string =>
  `Member must have length greater than or equal to ${min}`;
const satisfiesPattern = (constraint: Pattern): string =>
  `Member must satisfy regular expression pattern: ${constraint.text}`;
const isInSet = (values: readonly string[]): string =>
  `Member must satisfy enum value set: [${values.join(', ')}]`;

/** All constraints of a string, as AWS prints them for list items. */
function formatConstraints(shape: StringShape): string {
  const all: string[] = [];
  if (shape.max !== undefined) all.push(lengthAtMost(shape.max));
  if (shape.min !== undefined) all.push(lengthAtLeast(shape.min));
  if (shape.pattern) all.push(satisfiesPattern(shape.pattern));
  if (shape.values) all.push(isInSet(shape.values));
  return all.join(', ');
}

function readInteger(
  shape: IntegerShape,
  value: unknown,
  path: string,
  parsing: ParserState,
): number {
  const number = typeof value === 'bigint' ? Number(value) : value;
  if (typeof number !== 'number' || !Number.isFinite(number)) throw wrongType(value, 'Integer');
  // AWS truncates a fraction in JSON, but in CBOR it is a value of another type
  const whole = Math.trunc(number);
  if (whole !== number && parsing.encoding === 'rpc-v2-cbor') throw wrongType(value, 'Integer');
  const { max, min } = shape;
  if (max !== undefined && whole > max) {
    addProblem(parsing, path, `${VALUE_BOUND} less than or equal to ${max}`, `'${whole}'`);
  }
  if (min !== undefined && whole < min) {
    addProblem(parsing, path, `${VALUE_BOUND} greater than or equal to ${min}`, `'${whole}'`);
  }
  return whole;
}

const VALUE_BOUND = 'Member must have value';

function readBlob(
  shape: BlobShape,
  value: unknown,
  path: string,
  parsing: ParserState,
): Uint8Array {
  const bytes = requireBytes(value, parsing.encoding);
  const { max, min } = shape;
  if (max !== undefined && bytes.length > max) {
    addProblem(parsing, path, lengthAtMost(max));
  }
  if (min !== undefined && bytes.length < min) {
    addProblem(parsing, path, lengthAtLeast(min));
  }
  return bytes;
}

function requireBytes(value: unknown, encoding: Encoding): Uint8Array {
  if (typeof value === 'string' && encoding !== 'rpc-v2-cbor') {
    const bytes = parseBase64(value);
    if (!bytes) throw new KeyspanError('SerializationException', 'Invalid base64 encoding');
    return bytes;
  }
  if (encoding !== 'json' && value instanceof Uint8Array) return value;
  throw wrongType(value, 'Blob');
}

function readList(shape: ListShape, value: unknown, path: string, parsing: ParserState): unknown[] {
  if (!Array.isArray(value)) throw wrongType(value, 'List');
  const { of, max, min } = shape;
  const items =
    of.kind === 'string'
      ? readStrings(of, value, path, parsing)
      : value.map((item, at) => readValue(of, item, `${path}.${at + 1}.member`, parsing));
  if (max !== undefined && items.length > max) {
    addProblem(parsing, path, lengthAtMost(max), `'${shownList(items)}'`);
  }
  if (min !== undefined && items.length < min) {
    addProblem(parsing, path, lengthAtLeast(min), `'${shownList(items)}'`);
  }
  return items;
}

function readStrings(
  of: StringShape,
  value: unknown[],
  path: string,
  parsing: ParserState,
): string[] {
  const items = value.map(requireString);
  if (items.some((item) => findViolations(of, item))) {
    const constraint = `Member must satisfy constraint: [${formatConstraints(of)}]`;
    addProblem(parsing, path, constraint, `'${shownList(items)}'`);
  }
  return items;
}

const shownList = (items: readonly unknown[]): string =>
  `[${items.map((item) => (typeof item === 'string' ? item : '…')).join(', ')}]`;

/**
 * Returns a Map, because an encryption context may have the name `__proto__`, which an object would
 * lose.
 */
function readMap(
  shape: MapShape,
  value: unknown,
  path: string,
  parsing: ParserState,
): ReadonlyMap<string, unknown> {
  if (!isMap(value)) throw wrongType(value, 'Map');
  const { key, of, max } = shape;
  const result = new Map<string, unknown>();
  const source: Iterable<readonly [unknown, unknown]> =
    value instanceof Map ? value : Object.entries(value);
  for (const [name, item] of source) {
    const known = of
      ? readValue(of, item, `${path}.${String(name)}.member`, parsing)
      : requireString(item);
    result.set(requireString(name), known);
  }
  if (max !== undefined && result.size > max) {
    addProblem(parsing, path, lengthAtMost(max), `'${shownMap(result)}'`);
  }
  if (key && [...result.keys()].some((name) => findViolations(key, name))) {
    const constraints = `Map keys must satisfy constraint: [${formatConstraints(key)}]`;
    addProblem(parsing, path, constraints, `'${shownMap(result)}'`);
  }
  return result;
}

const shownMap = (pairs: ReadonlyMap<string, unknown>): string => {
  const shown = (value: unknown): string =>
    Array.isArray(value) ? shownList(value) : typeof value === 'string' ? value : '…';
  return `{${[...pairs].map(([name, value]) => `${name}=${shown(value)}`).join(', ')}}`;
};

const LONE_SURROGATE = /\p{Surrogate}/u;

/** Rejects lone surrogates, which UTF-8 encoding would silently replace. */
function requireString(value: unknown): string {
  if (typeof value !== 'string') throw wrongType(value, 'String');
  if (LONE_SURROGATE.test(value)) {
    throw new KeyspanError('SerializationException', 'A string is not well-formed Unicode');
  }
  return value;
}

function wrongType(value: unknown, wanted: string): KeyspanError {
  return new KeyspanError('SerializationException', wrongTypeMessage(value, wanted));
}

function wrongTypeMessage(value: unknown, wanted: string): string {
  if (value === null || value === undefined) return `A null value cannot be converted to ${wanted}`;
  if (value instanceof Uint8Array) return `A byte string cannot be converted to ${wanted}`;
  if (Array.isArray(value)) return 'Start of list found where not expected';
  if (typeof value === 'object') return 'Start of structure or map found where not expected';
  if (typeof value === 'boolean') {
    return `${value ? 'TRUE' : 'FALSE'}_VALUE cannot be converted to ${wanted}`;
  }
  if (typeof value === 'string') return `STRING_VALUE cannot be converted to ${wanted}`;
  return `NUMBER_VALUE cannot be converted to ${wanted}`;
}

/** @param shown the invalid value for the message, if it may be quoted */
function addProblem(
  parsing: ParserState,
  path: string,
  constraint: string,
  shown?: string,
  awsConstraint = constraint,
): void {
  const quoted = parsing.isQuoting ? shown : undefined;
  (parsing.problems ??= []).push(problemAt(path, constraint, quoted));
  (parsing.awsProblems ??= []).push(problemAt(path, awsConstraint, quoted));
}
