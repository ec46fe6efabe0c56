import { createHmac, generateKeySync } from 'node:crypto';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';

const KEY = generateKeySync('hmac', { length: 256 });

/** Lets a check compare values without keeping them. */
export const digest = (value: string | Uint8Array): string =>
  createHmac('sha256', KEY).update(value).digest('base64');

function encodeAttribute({ type, value }: P11Attribute): string {
  const text = value instanceof Uint8Array ? Buffer.from(value).toString('base64') : value;
  return `${type}=${JSON.stringify(text)}`;
}

/** The order of the attributes makes no difference. */
export const digestAttributes = (attributes: readonly P11Attribute[]): string =>
  digest(attributes.map(encodeAttribute).sort().join(' '));
