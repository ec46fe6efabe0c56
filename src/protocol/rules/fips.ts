// The limits behind the rules of FIPS mode, which all clients share.
import { HASHES } from '../../core/cryptography/hashes.js';

/** CloudHSM's descriptions of the modes. */
export const FIPS_STATES = {
  FIPS: '2 [FIPS mode with single factor authentication]',
  NON_FIPS: '0 [non-FIPS mode with single factor authentication]',
} as const;

/** 112 bits, the least for an HMAC key (NIST SP 800-131A) */
export const SECRET_MIN_BYTES = 14;

export const isShortSecret = ({ type, length }: { type: string; length: number }): boolean =>
  type === 'generic-secret' && length < SECRET_MIN_BYTES;

/**
 * ECDSA must sign a hash that is as strong as its key (FIPS 186-5). SHA-512 will do for P-521.
 * @returns the length in bytes that the hash needs, if it is shorter
 */
export function findNeededHash(sizes: { hashBytes: number; keyBytes: number }): number | undefined {
  const needed = Math.min(sizes.keyBytes, HASHES.sha512.bytes);
  return sizes.hashBytes < needed ? needed : undefined;
}

/** @returns what a check says about the hash, if it is too weak for the key */
export function describeWeakHash(sizes: {
  hashBytes: number;
  keyBytes: number;
}): { subject: string; advice: string } | undefined {
  const needed = findNeededHash(sizes);
  if (!needed) return undefined;
  return {
    subject: `ECDSA with a hash of ${8 * sizes.hashBytes} bits, where the key needs ${8 * needed}`,
    advice: `Use SHA-${8 * needed}.`,
  };
}
