// EC2's dialect of the Query protocol. Its lists are written `Filter.1.Value.2`, its errors differ
// from those of other services, and it rejects unknown parameters.
import { KeyspanError } from '../../core/errors.js';
import type { QueryParameters } from './query.js';
import type { Fields, IntegerShape, Shape, StringShape } from '../../protocol/aws/shapes.js';

/** The parameters, split at the dots in their names. */
interface Node {
  /** the whole name */
  readonly name: string;
  text?: string;
  readonly children: Map<string, Node>;
}

const ENVELOPE: ReadonlySet<string> = new Set(['Action', 'Version']);
/** more than any action has */
const DEPTH_MAX = 8;

/** @throws KeyspanError InvalidParameterValue, MissingParameter, UnknownParameter, Unsupported */
export function parseEc2Request(fields: Fields, parameters: QueryParameters): object {
  const root: Node = { name: '', children: new Map() };
  for (const [name, text] of parameters) {
    if (!ENVELOPE.has(name)) name.split('.', DEPTH_MAX).reduce(findChild, root).text = text;
  }
  return readFields(fields, root);
}

function findChild({ name, children }: Node, part: string): Node {
  const child = children.get(part) ?? { name: join(name, part), children: new Map() };
  children.set(part, child);
  return child;
}

const join = (name: string, part: string): string => (name === '' ? part : `${name}.${part}`);

function readFields(fields: Fields, { name, children }: Node): object {
  const read = Array.from(children, ([part, child]) => {
    const shape = Object.hasOwn(fields, part) ? fields[part] : undefined;
    if (!shape) throw unknown(child);
    return [part, readValue(shape, child)] as const;
  });
  for (const [part, { required }] of Object.entries(fields)) {
    if (required && !children.has(part)) throw missingParameter(join(name, part));
  }
  return Object.fromEntries(read);
}

function readValue(shape: Shape, node: Node): unknown {
  const { name, text = '', children } = node;
  if (shape.kind === 'list' || shape.kind === 'structure') {
    // an empty list is sent as its name without a value
    if (text !== '') throw unknown(node);
    return shape.kind === 'list' ? readList(shape.of, node) : readFields(shape.members, node);
  }
  for (const child of children.values()) throw unknown(child);
  if (shape.kind === 'string') return readString(shape, name, text);
  if (shape.kind === 'integer') return readInteger(shape, name, text);
  if (/^(?:true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  throw invalidValue(name, text, 'It must be true or false.');
}

/** The numbers of the items need not be consecutive. */
function readList(of: Shape, { children }: Node): unknown[] {
  for (const [index, child] of children) if (!/^\d{1,9}$/.test(index)) throw unknown(child);
  const items = [...children].sort(([one], [other]) => Number(one) - Number(other));
  return items.map(([, item]) => readValue(of, item));
}

function readString(shape: StringShape, name: string, text: string): string {
  const { min = 0, max = 1_024, pattern, values } = shape;
  if (text.length < min || text.length > max) {
    throw invalidValue(name, text, `It must have ${min} to ${max} characters.`);
  }
  if (pattern && !pattern.regexp.test(text)) throw invalidValue(name, text, pattern.refusal ?? '');
  if (!values || values.includes(text)) return text;
  throw invalidValue(name, text, `It must be one of: ${values.join(', ')}.`);
}

function readInteger(
  { min = 0, max = 2 ** 31 - 1 }: IntegerShape,
  name: string,
  text: string,
): number {
  const number = /^-?\d{1,10}$/.test(text) ? Number(text) : NaN;
  if (number >= min && number <= max) return number;
  throw invalidValue(name, text, `It must be a whole number from ${min} to ${max}.`);
}

const QUOTED_MAX_CHARS = 300;

export const invalidValue = (name: string, value: string, why: string): KeyspanError =>
  new KeyspanError(
    'InvalidParameterValue',
    `Value (${value.slice(0, QUOTED_MAX_CHARS)}) for parameter ${name} is invalid. ${why}`,
  );

export const missingParameter = (name: string): KeyspanError =>
  new KeyspanError('MissingParameter', `The request must contain the parameter ${name}`);

export const noIpv6 = (name: string): KeyspanError =>
  new KeyspanError('Unsupported', `${name} cannot be used: Keyspan's VPCs have no IPv6 addresses.`);

function unknown(node: Node): KeyspanError {
  const name = node.name.slice(0, QUOTED_MAX_CHARS);
  if (/ipv6/i.test(name)) return noIpv6(name);
  const message = `The parameter ${name} is not recognized, or Keyspan does not support it.`;
  return new KeyspanError('UnknownParameter', message);
}
