import { CKA } from '../../core/pkcs11.js';
import type { KeyObject } from './key-frames.js';
import { LABEL_MAX_CHARS } from './objects.js';

// eslint-disable-next-line no-control-regex -- the pattern is meant to find control characters
const UNPRINTABLE = /[\u0000-\u001f\u007f\ufffd]/g;

/**
 * How CKA_LABEL is stored. A record's label is short, printable text; any other label is also kept
 * unchanged among the object's extra attributes.
 */
export function splitLabel(bytes: Uint8Array): { label: string; raw?: Uint8Array } {
  const text = Buffer.from(bytes).toString('utf8');
  const label = text.replaceAll(UNPRINTABLE, '').slice(0, LABEL_MAX_CHARS);
  return label === text ? { label } : { label, raw: bytes };
}

/** The label that users see and search for, with its control characters. */
export function restoreLabel(label: string, { extra }: KeyObject): string {
  const raw = extra?.[CKA.LABEL];
  // a key that got a new label under 0.2.0 or earlier still has the bytes of its old one
  if (!raw || splitLabel(raw).label !== label) return label;
  return Buffer.from(raw).toString('utf8').slice(0, LABEL_MAX_CHARS);
}

/** For an object that gets a new label, which the bytes of the old one would hide. */
export function withoutRawLabel({ extra, ...object }: KeyObject): KeyObject {
  const { [CKA.LABEL]: _, ...others } = extra ?? {};
  return Object.keys(others).length === 0 ? object : { ...object, extra: others };
}
