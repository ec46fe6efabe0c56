import { expect, test } from 'vitest';
import { generatePassword } from '../../../src/core/cryptography/generated-password.js';

test('passwords use the whole alphabet and differ', () => {
  const passwords = Array.from({ length: 500 }, () => generatePassword());
  expect(new Set(passwords).size).toBe(500);
  expect(new Set(passwords.join('')).size).toBe(62);
});
