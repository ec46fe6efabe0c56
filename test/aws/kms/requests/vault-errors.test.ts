import { describe, expect, test } from 'vitest';
import { AssertionError } from '../../../../src/core/assert.js';
import { ERRORS, KeyspanError, type ErrorCode } from '../../../../src/core/errors.js';
import { getDeclaration } from '../../../../src/aws/kms/action-table.js';
import { toKmsError } from '../../../../src/aws/kms/requests/vault-errors.js';

const context = { resource: 'arn:aws:kms:eu-central-1:111122223333:key/k' };

describe('toKmsError', () => {
  test.each<[ErrorCode, string, string]>([
    ['VaultUnavailable', 'KeyUnavailableException', 'No HSM is active. Try again later.'],
    ['VaultKeyMissing', 'KMSInvalidStateException', `${context.resource} is unavailable.`],
    ['VaultTimeout', 'DependencyTimeoutException', ERRORS.DependencyTimeoutException],
    ['KeyspanDeadlineExceeded', 'DependencyTimeoutException', ERRORS.DependencyTimeoutException],
    [
      'VaultBusy',
      'ThrottlingException',
      'You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.',
    ],
    ['VaultNotDurable', 'KMSInternalException', 'The key could not be stored on enough HSMs.'],
  ])('%s becomes %s', (code, answered, message) => {
    const error = toKmsError(new KeyspanError(code, 'private: 10.0.0.7'), context);
    expect(error).toMatchObject({ code: answered, message });
    expect(error.cause).toMatchObject({ code });
  });

  test('data that cannot be decrypted is an invalid ciphertext only for actions that decrypt', () => {
    const cause = new KeyspanError('VaultDataInvalid');
    for (const action of ['Decrypt', 'ReEncrypt'] as const) {
      const error = toKmsError(cause, { ...context, ...getDeclaration(action) });
      expect(error).toMatchObject({ code: 'InvalidCiphertextException', message: '' });
    }
    expect(toKmsError(cause, context)).toMatchObject({ code: 'KMSInternalException' });
  });

  test('no internal error code or cause is exposed', () => {
    for (const code of Object.keys(ERRORS) as ErrorCode[]) {
      const error = toKmsError(new KeyspanError(code, 'private'), context);
      expect(error).toHaveProperty('code');
      expect((error as KeyspanError).code).not.toMatch(/^(Vault|Hsm|Store|Keyspan)/);
      // the message about a missing part is written for the user
      const isInternal = /^(Vault|Hsm|Store|Keyspan)/.test(code) && code !== 'HsmPartMissing';
      if (isInternal) expect(error.message).not.toMatch(/private/);
      else expect(error.message).toBe('private');
    }
    expect(toKmsError(new TypeError('private'), context)).toMatchObject({
      code: 'KMSInternalException',
      message: expect.not.stringMatching(/private/),
    });
  });

  test('an assertion error is passed through unchanged', () => {
    const error = new AssertionError('x');
    expect(toKmsError(error, context)).toBe(error);
  });
});
