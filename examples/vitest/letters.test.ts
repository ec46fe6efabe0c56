import { test } from 'keyspan/vitest';
import { expect } from 'vitest';
import { decryptLetter, encryptLetter } from './letters.js';

test('a letter decrypts only for its recipient', async ({ keyspan }) => {
  const { kms } = await keyspan.client();
  const letter = await encryptLetter(kms, 'carol', 'Come at eight.');
  expect(await decryptLetter(kms, letter)).toBe('Come at eight.');
  await expect(decryptLetter(kms, { ...letter, to: 'mallory' })).rejects.toMatchObject({
    code: 'InvalidCiphertextException',
  });
});

test("the sender's role cannot read letters", async ({ keyspan }) => {
  const sender = await keyspan.as('role/sender');
  const { kms } = await keyspan.client(sender.aws.credentials);
  const letter = await encryptLetter(kms, 'carol', 'Hello.');
  await expect(decryptLetter(kms, letter)).rejects.toMatchObject({ code: 'AccessDeniedException' });
});

test('a letter decrypts while an HSM is down', async ({ keyspan }) => {
  const { kms } = await keyspan.client();
  const letter = await encryptLetter(kms, 'carol', 'Hello.');
  await keyspan.hsm('a').kill();
  expect(await decryptLetter(kms, letter)).toBe('Hello.');
});
