import { formatBase64 } from '../../core/bytes.js';

/** Encodes a request or response as JSON, with byte fields in Base64. */
export function writeXksBody(value: object): string {
  const fields = Object.entries(value).map(([name, field]: [string, unknown]) => [
    name,
    field instanceof Uint8Array ? formatBase64(field) : field,
  ]);
  return JSON.stringify(Object.fromEntries(fields));
}
