import { formatBase64 } from '../../core/bytes.js';

/** Encodes a request or response as JSON, with byte fields in Base64. */
export function writeXksBody(value: object): string {
  const members = Object.entries(value).map(([name, member]: [string, unknown]) => [
    name,
    member instanceof Uint8Array ? formatBase64(member) : member,
  ]);
  return JSON.stringify(Object.fromEntries(members));
}
