import { isDate } from 'node:util/types';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { KMS_ACTIONS } from '../../protocol/aws/kms.js';
import type { Fields } from '../../protocol/aws/shapes.js';
import { encodeMessage, type Subprotocol } from '../../protocol/keyspan/client-frames.js';
import { convertContexts } from './request-fields.js';

interface RequestContent {
  readonly id: number;
  readonly action: string;
  readonly params: object;
  readonly token: string | undefined;
}

const listTimestamps = (fields: Fields): string[] =>
  Object.keys(fields).filter((name) => fields[name]?.kind === 'timestamp');

/** by action; no request has a nested timestamp */
const TIMESTAMPS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries(KMS_ACTIONS).map(([action, fields]) => [action, listTimestamps(fields)]),
);
/** by action, the fields that are or contain an encryption context */
const WITH_CONTEXTS: ReadonlyMap<string, Fields> = new Map(
  Object.entries(KMS_ACTIONS).map(([action, fields]: [string, Fields]) => [
    action,
    Object.fromEntries(
      Object.entries(fields).filter(([, { kind }]) => kind === 'map' || kind === 'structure'),
    ),
  ]),
);
/** ends the search for a field in a circular structure */
const PATH_LENGTH_MAX = 4;

/**
 * @throws TypeError that names the field which cannot be encoded; KeyspanError ValidationException
 */
export function encodeRequest(
  subprotocol: Subprotocol,
  content: RequestContent,
): Uint8Array | string {
  const message = encodeFrame(subprotocol, content);
  const limit = LIMITS.request_size_max_bytes;
  if (message.length <= limit) return message;
  throw new KeyspanError('ValidationException', `the request is larger than ${limit} bytes`);
}

function encodeFrame(subprotocol: Subprotocol, content: RequestContent): Uint8Array | string {
  const { id, action, token } = content;
  const fields = WITH_CONTEXTS.get(action);
  const params = convertDates(
    action,
    fields ? convertContexts(content.params, fields) : content.params,
  );
  const frame = token === undefined ? { id, action, params } : { id, action, params, token };
  try {
    return encodeMessage(subprotocol, frame);
  } catch (cause) {
    if (!(cause instanceof TypeError)) throw cause;
    const field = [action, ...findUnencodable(subprotocol, params)].join('.');
    throw new TypeError(`${field}: ${cause.message}`, { cause });
  }
}

function convertDates(action: string, params: object): object {
  let converted = params as Readonly<Record<string, unknown>>;
  for (const name of TIMESTAMPS.get(action) ?? []) {
    const value = converted[name];
    if (!isDate(value)) continue;
    if (Number.isNaN(value.getTime()))
      throw new TypeError(`${action}.${name}: the date is invalid`);
    converted = { ...converted, [name]: value.getTime() / 1_000 };
  }
  return converted;
}

/** The path to the innermost field that cannot be encoded. */
function findUnencodable(subprotocol: Subprotocol, value: unknown, path: string[] = []): string[] {
  if (typeof value !== 'object' || value === null || path.length === PATH_LENGTH_MAX) return path;
  for (const [name, field] of Object.entries(value)) {
    const encoded = tryOr(() => encodeMessage(subprotocol, [field]), undefined);
    if (encoded === undefined) return findUnencodable(subprotocol, field, [...path, name]);
  }
  return path;
}
