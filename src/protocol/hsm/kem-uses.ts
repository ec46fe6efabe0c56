// CKA_ENCAPSULATE and CKA_DECAPSULATE. They are not among a key's flags, which are CloudHSM's and
// which cloudhsm-cli shows and sets, but among its extra attributes.
import { CKA } from '../../core/pkcs11.js';
import type { KeyObject } from './key-frames.js';

export const KEM_USES = {
  encapsulate: { class: 'public-key', cka: CKA.ENCAPSULATE, template: CKA.ENCAPSULATE_TEMPLATE },
  decapsulate: { class: 'private-key', cka: CKA.DECAPSULATE, template: CKA.DECAPSULATE_TEMPLATE },
} as const;

export type KemUse = keyof typeof KEM_USES;

export const isKemUse = (use: string): use is KemUse => Object.hasOwn(KEM_USES, use);

/** Unless its template said otherwise, the attribute is true for ML-KEM keys only. */
export function hasKemUse({ class: of, type, extra }: KeyObject, use: KemUse): boolean {
  if (of !== KEM_USES[use].class) return false;
  const given = extra?.[String(KEM_USES[use].cka)];
  return given ? given[0] === 1 : type === 'ml-kem';
}
