import { formatBase64 } from '../../core/bytes.js';

/** Encodes a request or response as JSON, with byte fields in Base64. */
export function writeXksBody(value: object): string {
  const fields: Record<string, unknown> = {};
  for (const [name, field] of Object.entries(value)) {
    fields[name] = field instanceof Uint8Array ? formatBase64(field) : field;
  }
  return JSON.stringify(fields);
}
