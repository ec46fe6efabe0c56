import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Fields, Shape } from '../../protocol/aws/shapes.js';
import { hasUtf8Escapes } from '../../core/bytes.js';

/** AWS's Query protocol: form parameters in requests, XML in responses. */
export type QueryParameters = ReadonlyMap<string, string>;

/**
 * Reads the parameters from a request's query and body (application/x-www-form-urlencoded),
 * skipping signature parameters.
 * @throws SerializationException for duplicate or too many parameters, or invalid UTF-8
 */
export function readQuery(query: string, body: Uint8Array): QueryParameters {
  const parameters = new Map<string, string>();
  for (const text of [query, utf8(body)]) {
    if (!hasUtf8Escapes(text)) throw unreadable('A parameter is not UTF-8.');
    for (const [name, value] of new URLSearchParams(text)) {
      if (/^x-amz-/i.test(name)) continue;
      if (parameters.has(name)) throw unreadable(`The parameter ${name} must appear only once.`);
      parameters.set(name, value);
      if (parameters.size > LIMITS.query_parameters_max) {
        throw unreadable(`A request can have at most ${LIMITS.query_parameters_max} parameters.`);
      }
    }
  }
  return parameters;
}

function utf8(body: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(body);
  } catch (cause) {
    throw new KeyspanError('SerializationException', 'The body is not UTF-8.', { cause });
  }
}

/**
 * Converts parameters to the structure of a JSON request, for the parser. For example,
 * `Tags.member.1.Key` becomes a field of the first tag.
 * @throws SerializationException for an invalid number or Boolean
 */
export function queryFields(
  fields: Fields,
  parameters: QueryParameters,
  prefix = '',
): Record<string, unknown> {
  const read: Record<string, unknown> = {};
  for (const [name, shape] of Object.entries(fields)) {
    const value = readValue(shape, parameters, prefix + name);
    if (value !== undefined) read[name] = value;
  }
  return read;
}

function readValue(shape: Shape, parameters: QueryParameters, name: string): unknown {
  if (shape.kind === 'list') return readList(shape.of, parameters, name);
  if (shape.kind === 'structure') {
    const found = queryFields(shape.members, parameters, `${name}.`);
    return Object.keys(found).length === 0 ? undefined : found;
  }
  const text = parameters.get(name);
  if (text === undefined) return undefined;
  if (shape.kind === 'integer') {
    const value = /^[+-]?\d{1,15}$/.test(text) ? Number(text) : NaN;
    if (value >= -(2 ** 31) && value < 2 ** 31) return value;
    throw malformed(`${name} is not an integer of 32 bits.`);
  }
  if (shape.kind === 'boolean') {
    if (text === 'true' || text === 'false') return text === 'true';
    throw malformed(`${name} must be true or false.`);
  }
  return text;
}

/** An empty list is sent as its name without a value. */
function readList(of: Shape, parameters: QueryParameters, name: string): unknown[] | undefined {
  const items: unknown[] = [];
  for (let at = 1; at <= LIMITS.query_parameters_max; at += 1) {
    const item = readValue(of, parameters, `${name}.member.${at}`);
    if (item === undefined) break;
    items.push(item);
  }
  return items.length > 0 || parameters.has(name) ? items : undefined;
}

const malformed = (message: string): KeyspanError =>
  new KeyspanError('SerializationException', message);
const unreadable = malformed;
