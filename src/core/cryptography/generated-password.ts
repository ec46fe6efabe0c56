import { randomInt } from 'node:crypto';

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const PREFIX = 'Ks0';
/** 16 letters and digits have 95 bits of entropy */
const GENERATED = new RegExp(`^${PREFIX}[${ALPHABET}]{16,}$`);

/**
 * Generates a password of letters and digits, which an HSM recognizes by its prefix.
 * @param chars at least 19. The default gives 125 bits, and is within the limit for kmsuser
 */
export function generatePassword(chars = 24): string {
  const pick = (): string => ALPHABET.charAt(randomInt(ALPHABET.length));
  return PREFIX + Array.from({ length: chars - PREFIX.length }, pick).join('');
}

export const isGeneratedPassword = (password: string): boolean => GENERATED.test(password);
