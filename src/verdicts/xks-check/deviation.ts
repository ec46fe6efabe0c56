import { asBuffer, formatBase64 } from '../../core/bytes.js';
import { count } from '../analysis/record-text.js';
import type { HttpRequest, HttpsConnection } from '../../protocol/xks/https-connection.js';
import type { ProxyAccess } from '../../protocol/xks/signed-request.js';

/** How a test request deviates from those that KMS sends. */
export interface Deviation {
  /** tells the reader of a failure what was changed, apart from `fields` and `keyId` */
  readonly description?: string;
  /** replaces fields of the body; `undefined` removes a field */
  readonly fields?: object;
  /** used instead of the operation's path */
  readonly target?: string;
  /** the request then names that external key's KMS key too */
  readonly keyId?: string;
  readonly method?: string;
  readonly body?: string;
  /** what is signed instead of the path or the body that is sent */
  readonly signed?: { readonly target?: string; readonly body?: Uint8Array };
  readonly signsContentType?: boolean;
  readonly service?: string;
  /** the offset of the signature's time */
  readonly skewMs?: number;
  readonly access?: Partial<ProxyAccess>;
  readonly unsigned?: boolean;
  /** changes the headers after they have been signed */
  readonly alter?: (headers: HttpRequest['headers']) => HttpRequest['headers'];
  /** signs `x-amz-content-sha256` too */
  readonly signsHash?: boolean;
  readonly connection?: HttpsConnection;
  /** opens a connection for this request alone */
  readonly isConnectionNew?: boolean;
  /** keeps the answer from the clauses that judge the format of all answers */
  readonly allowsAnyError?: boolean;
}

function formatValue(value: unknown): string {
  if (!(value instanceof Uint8Array)) return JSON.stringify(value);
  const text = asBuffer(value).toString('latin1');
  // metadata is often a version that its author knows as text
  const decoded = /^[\w =:.-]{1,20}$/.test(text) ? ` (${text})` : '';
  return `"${formatBase64(value)}"${decoded}`;
}

const formatByte = (byte = 0): string => `0x${byte.toString(16).padStart(2, '0')}`;

function compareBytes(before: Uint8Array, after: Uint8Array): string {
  if (before.length !== after.length)
    return `it has ${count(after.length, 'byte')} instead of ${before.length}`;
  const at = before.findIndex((byte, index) => byte !== after[index]);
  const values = `${formatByte(after[at])} instead of ${formatByte(before[at])}`;
  return `byte ${at + 1} of ${before.length} is ${values}`;
}

function describeField(name: string, before: unknown, after: unknown): string {
  if (after === undefined) return `${name} was left out`;
  const change = `${name}, from ${formatValue(before)} to ${formatValue(after)}`;
  const isBinary = before instanceof Uint8Array && after instanceof Uint8Array;
  return isBinary ? `${change}: ${compareBytes(before, after)}` : change;
}

/** Says how a request differs from the valid one with this content and key. */
export function listChanges(deviation: Deviation, content: object, keyId: string): string[] {
  const changes = Object.entries(deviation.fields ?? {}).map(([name, value]) =>
    describeField(name, Reflect.get(content, name), value),
  );
  if (deviation.keyId) changes.push(describeField('the key id', keyId, deviation.keyId));
  if (deviation.description) changes.push(deviation.description);
  return changes;
}
