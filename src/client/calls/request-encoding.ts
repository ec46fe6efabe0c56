import { isDate } from 'node:util/types';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { KMS_ACTIONS } from '../../protocol/aws/kms.js';
import type { Fields } from '../../protocol/aws/shapes.js';
import { encodeMessage, type Subprotocol } from '../../protocol/keyspan/client-frames.js';
import { usageError } from './arguments.js';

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

/** @throws KeyspanError KeyspanUsage, ValidationException */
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
  const params = convertDates(action, content.params);
  const frame = token === undefined ? { id, action, params } : { id, action, params, token };
  return encodeMessage(subprotocol, frame);
}

function convertDates(action: string, params: object): object {
  let converted = params as Readonly<Record<string, unknown>>;
  for (const name of TIMESTAMPS.get(action) ?? []) {
    const value = converted[name];
    if (!isDate(value)) continue;
    if (Number.isNaN(value.getTime())) throw usageError(`${action}.${name} is an invalid date.`);
    converted = { ...converted, [name]: value.getTime() / 1_000 };
  }
  return converted;
}
